package cluster

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/client"
)

func tokenCommand(c *client.Conn) *cobra.Command {
	cmd := &cobra.Command{
		Use: "token", Short: "Manage access tokens and roles",
		Long: `A token gives a user one of five roles. A viewer can see what runs and how, but no rows,
credentials, log text or task results. An analyst can also query the tables that their grants allow.

An operator can see all that a viewer cannot, stop and rescale jobs and drain nodes. A submitter
can also run jobs. An admin can do everything.`,
		Example: `  weir token create --name anna --role operator
  weir token list`,
	}
	cmd.AddCommand(createTokenCommand(c), listTokensCommand(c), rotateTokenCommand(c), revokeTokenCommand(c))
	return cmd
}

func revokeTokenCommand(c *client.Conn) *cobra.Command {
	var release bool
	cmd := &cobra.Command{
		Use: "revoke NAME", Short: "Revoke an access token", Args: cobra.ExactArgs(1),
		Long: `Revokes the token with this name. DAGs that were submitted with it can no longer start tasks, and its
jobs are suspended if they need a grant. A new token can take the name only when no DAG has it, and
gets neither the jobs nor the grants: weir token rotate keeps all of them.

For a user of single sign-on, it ends all sessions. Their name stays reserved for them.`,
		Example: `  weir token revoke anna`,
		RunE: func(cmd *cobra.Command, args []string) error {
			revoke := c.API.RevokeToken
			if release {
				revoke = c.API.ReleaseName
			}
			if err := revoke(cmd.Context(), args[0]); err != nil {
				return err
			}
			return c.Print(map[string]string{"revoked": args[0]}, func(w io.Writer) { fmt.Fprintln(w, "the token of", args[0], "is revoked") })
		},
	}
	cmd.Flags().BoolVar(&release, "release-name", false,
		"let another account of the OpenID provider take the name, also one that was revoked earlier")
	return cmd
}

func createTokenCommand(c *client.Conn) *cobra.Command {
	var t api.NewToken
	var last cli.Span
	cmd := &cobra.Command{
		Use: "create --role ROLE --name NAME", Short: "Create an access token", Args: cobra.NoArgs,
		Long: `Creates a token and prints it. It is shown only once. Its owner passes it with --token or
WEIR_TOKEN.

It inherits no grants from an earlier token of its name. To replace a token, use weir token rotate.`,
		Example: `  weir token create --name anna --role submitter --for 90d`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			t.For = time.Duration(last)
			t, err := c.API.CreateToken(cmd.Context(), t)
			if err != nil {
				return err
			}
			if t.Warning != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning:", t.Warning)
			}
			if t.Role == api.Role(token.Analyst) {
				fmt.Fprintln(cmd.ErrOrStderr(), "note: an analyst reads only what is granted to them or to PUBLIC")
			}
			fmt.Fprintln(cmd.ErrOrStderr(), t.Name, "passes this token with --token or WEIR_TOKEN; it is not shown again")
			return c.Print(t, func(w io.Writer) { fmt.Fprintln(w, t.Token) })
		},
	}
	cmd.Flags().Var((*token.Role)(&t.Role), "role", "role of the token: viewer, analyst, operator, submitter or admin")
	cmd.Flags().StringVar(&t.Name, "name", "", "name of the token's owner")
	cmd.Flags().Var(&last, "for", "how long the token is valid, such as 90d (default: it never expires)")
	return cmd
}

func rotateTokenCommand(c *client.Conn) *cobra.Command {
	var r api.Rotation
	cmd := &cobra.Command{
		Use: "rotate NAME", Short: "Replace an access token without an outage", Args: cobra.ExactArgs(1),
		Long: `Prints a new token that keeps the grants and DAGs of the old one, even if that has expired. Both are
valid during the overlap.`,
		Example: `  weir token rotate ci --overlap 24h`,
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := c.API.RotateToken(cmd.Context(), args[0], r)
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "the old token ends within %v; the new one is not shown again\n", r.Overlap)
			return c.Print(r, func(w io.Writer) { fmt.Fprintln(w, r.Token) })
		},
	}
	f := cmd.Flags()
	f.DurationVar(&r.Overlap, "overlap", time.Hour, "how long the old token stays valid; 0 ends it at once")
	f.Var((*cli.Span)(&r.For), "for", "how long the new token is valid (default: as long as the old one was)")
	f.Var((*token.Role)(&r.Role), "role", "new role, which applies to the old token too (default: unchanged)")
	return cmd
}

func listTokensCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List access tokens", Args: cobra.NoArgs,
		Long:    `Lists the name, role, creation time and expiry of each token. The tokens themselves are not shown.`,
		Example: `  weir token list`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := c.API.Tokens(cmd.Context())
			if err != nil {
				return err
			}
			return c.Print(all.Tokens, func(w io.Writer) {
				fmt.Fprintln(w, "NAME\tROLE\tCREATED\tEXPIRES")
				for _, t := range all.Tokens {
					until := "never"
					if t.SingleSignOn {
						until = "(single sign-on)"
					} else if !t.Expires.IsZero() {
						until = t.Expires.Format(time.RFC3339)
					}
					fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", t.Name, t.Role, t.Created.Format(time.RFC3339), until)
				}
			})
		},
	}
}
