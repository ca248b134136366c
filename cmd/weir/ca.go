package main

import (
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cluster"
)

func caCommand() *cobra.Command {
	var dir string
	var hosts []string
	cmd := &cobra.Command{
		Use: "ca NAME...", Short: "Create the TLS certificates and the secret of a cluster", Args: cobra.MinimumNArgs(1),
		Long: `Creates a certificate for each named process. The first call also creates the certificate authority
and the cluster secret. Run it again with the same --dir to add processes.

Each process needs ca.pem, secret, NAME.pem and NAME-key.pem. A user's machine needs ca.pem, and the
secret or a token. Keep ca-key.pem private, because anyone who has it can add nodes to the cluster.`,
		Example: `  weir ca jm1 tm1 tm2 --dir keys --host weir.example.com`,
		RunE: func(cmd *cobra.Command, names []string) error {
			now := time.Now()
			a, err := cluster.OpenAuthority(dir, now)
			if err != nil {
				return err
			}
			for _, name := range names {
				if err := a.Sign(name, hosts, now); err != nil {
					return err
				}
				sayKeys(cmd.OutOrStdout(), dir, name)
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "./weir-ca", "folder of the certificate authority")
	cmd.Flags().StringSliceVar(&hosts, "host", nil, "host names or addresses by which browsers reach the processes, separated by commas")
	return cmd
}

// sayKeys prints the part of a process's configuration that names its keys.
func sayKeys(w io.Writer, dir, name string) {
	fmt.Fprintf(w, "# %s\n", name)
	for _, k := range [][2]string{{"tls-ca", "ca.pem"}, {"tls-cert", name + ".pem"}, {"tls-key", name + "-key.pem"}, {"secret-file", "secret"}} {
		fmt.Fprintf(w, "%s: %s\n", k[0], filepath.Join(dir, k[1]))
	}
}
