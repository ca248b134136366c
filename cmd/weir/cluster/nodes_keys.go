package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/internal/clock"
)

func nodeKeysCommand(c *client.Conn) *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use: "keys", Short: "Show which certificates and secrets each node uses", Args: cobra.NoArgs,
		Long: `Lists the fingerprints of the cluster secrets that each node accepts and of the certificate
authorities that it trusts, and its certificate with issuer and expiry. A node uses its first secret.

With --wait, the command succeeds only once every node has the same secrets as --secret-file, the
same authorities as --tls-ca, and a certificate from the first of those. Run it after each step of
a rotation.`,
		Example: `  weir nodes keys
  weir nodes keys --wait 5m --secret-file weir-ca/secret --tls-ca weir-ca/ca.pem`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := keysOfNodes(cmd.Context(), c)
			if err != nil {
				return err
			}
			var behind error
			if cmd.Flags().Changed("wait") {
				behind = c.During("waiting for all nodes to load the files", func() error { return awaitKeys(cmd.Context(), c, wait, &all) })
			}
			return errors.Join(c.Print(all, func(w io.Writer) { printKeys(w, all.Nodes) }), behind)
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "wait this long for every node to have the content of --secret-file and --tls-ca, and fail if one does not")
	return cmd
}

func keysOfNodes(ctx context.Context, c *client.Conn) (all api.Keys, err error) {
	all, err = c.API.Keys(ctx)
	if err == nil && len(all.Nodes) == 0 {
		err = errors.New("this cluster has neither certificates nor a secret: weir ca creates them")
	}
	return all, err
}

// awaitKeys asks again until all nodes have the keys that this command was given. all has the last answer.
func awaitKeys(ctx context.Context, c *client.Conn, within time.Duration, all *api.Keys) error {
	if c.Target.Keys.Secret == "" && c.Target.Keys.CA == "" {
		return errors.New("--wait needs the files that the nodes should have: give --secret-file, --tls-ca or both")
	}
	want, err := cluster.SharedKeys(c.Target.Keys.Secret, c.Target.Keys.CA)
	if err != nil {
		return err
	}
	for end := clock.Wall().Monotonic() + within; ; {
		var behind []string
		for _, n := range all.Nodes {
			if why := keysLacking(n, want); why != "" {
				behind = append(behind, n.Node+" "+why)
			}
		}
		if len(behind) == 0 {
			return nil
		}
		if clock.Wall().Monotonic() >= end {
			return fmt.Errorf("not every node has these files after %v, so do not take the next step: %s", within, strings.Join(behind, "; "))
		}
		if err := clock.Sleep(ctx, clock.Wall(), 500*time.Millisecond); err != nil {
			return err
		}
		now, err := keysOfNodes(ctx, c)
		if err != nil {
			return err
		}
		*all = now
	}
}

// keysLacking says how a node falls short of the wanted secrets and authorities; "" if it does not.
func keysLacking(n api.NodeKeys, want cluster.KeyStatus) string {
	switch {
	case n.Error != "":
		return "cannot be asked"
	case n.Problem != "":
		return "cannot use its files"
	case want.Secrets != nil && !slices.Equal(n.Secrets, want.Secrets):
		return "does not have the secrets " + strings.Join(want.Secrets, ",")
	case want.Authorities != nil && !slices.Equal(n.Authorities, want.Authorities):
		return "does not have the authorities " + strings.Join(want.Authorities, ",")
	case want.Authorities != nil && n.Issuer.Fingerprint != want.Authorities[0]:
		return "does not have a certificate from " + want.Authorities[0]
	}
	return ""
}

func printKeys(w io.Writer, nodes []api.NodeKeys) {
	fmt.Fprintln(w, "NODE\tROLE\tSECRETS\tAUTHORITIES\tCERTIFICATE\tISSUER\tEXPIRES")
	for _, n := range nodes {
		expires := ""
		if !n.Certificate.Expires.IsZero() {
			expires = n.Certificate.Expires.UTC().Format(time.DateOnly)
		}
		fmt.Fprintf(w, "%s\t%s", n.Node, n.Role)
		for _, cell := range []string{strings.Join(n.Secrets, ","), strings.Join(n.Authorities, ","), n.Certificate.Fingerprint, n.Issuer.Fingerprint, expires} {
			fmt.Fprint(w, "\t", cmp.Or(cell, "-"))
		}
		fmt.Fprintln(w)
	}
	for _, n := range nodes {
		if n.Error != "" {
			fmt.Fprintf(w, "%s cannot be asked: %s\n", n.Node, n.Error)
		}
		if n.Problem != "" {
			fmt.Fprintf(w, "%s still uses the previous content of its files: %s\n", n.Node, n.Problem)
		}
	}
}
