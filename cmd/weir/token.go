package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/jobmanager/rest"
)

func (c *client) tokenCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "token", Short: "Say who may do what in a cluster",
		Long: `Token gives a user a role. A viewer sees everything, an operator also stops and rescales
jobs and drains nodes, a submitter also runs jobs, and an admin may do all.`,
	}
	cmd.AddCommand(c.createTokenCommand(), c.listTokensCommand(), &cobra.Command{
		Use: "revoke NAME", Short: "End a token", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := c.call(cmd.Context(), "DELETE", "/tokens/"+url.PathEscape(args[0]), nil, new(struct{})); err != nil {
				return err
			}
			return c.print(map[string]string{"revoked": args[0]}, func(w io.Writer) { fmt.Fprintln(w, "the token of", args[0], "is revoked") })
		},
	})
	return cmd
}

func (c *client) createTokenCommand() *cobra.Command {
	var t rest.NewToken
	var last cli.Span
	cmd := &cobra.Command{
		Use: "create --role ROLE --name NAME", Short: "Make a token and print it, this once", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t.For = time.Duration(last)
			b, err := json.Marshal(t)
			if err != nil {
				return err
			}
			if err := c.call(cmd.Context(), "POST", "/tokens", bytes.NewReader(b), &t); err != nil {
				return err
			}
			fmt.Fprintln(cmd.ErrOrStderr(), t.Name, "passes this token with --token or WEIR_TOKEN; it is not shown again")
			return c.print(t, func(w io.Writer) { fmt.Fprintln(w, t.Token) })
		},
	}
	cmd.Flags().Var(&t.Role, "role", "what its owner may do")
	cmd.Flags().StringVar(&t.Name, "name", "", "whose it is")
	cmd.Flags().Var(&last, "for", "how long it counts, such as 90d (default for ever)")
	return cmd
}

func (c *client) listTokensCommand() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the tokens that were given out", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var all rest.Tokens
			if err := c.call(cmd.Context(), "GET", "/tokens", nil, &all); err != nil {
				return err
			}
			return c.print(all.Tokens, func(w io.Writer) {
				fmt.Fprintln(w, "NAME\tROLE\tCREATED\tEXPIRES")
				for _, t := range all.Tokens {
					until := "never"
					if !t.Expires.IsZero() {
						until = t.Expires.Format(time.RFC3339)
					}
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", t.Name, t.Role, t.Created.Format(time.RFC3339), until)
				}
			})
		},
	}
}
