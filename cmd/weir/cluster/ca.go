package cluster

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
)

// caOptions is what the command line of weir ca says.
type caOptions struct {
	dir                    string
	hosts                  []string
	renew                  bool
	rotateSecret, rotateCA string
	format                 cli.Format
}

func caCommand() *cobra.Command {
	var o caOptions
	cmd := &cobra.Command{
		Use: "ca NAME...", Short: "Create, renew and rotate the TLS certificates and the secret of a cluster",
		Long: `Creates a certificate for each named process. The first call also creates the certificate authority
and the cluster secret. Run it again with the same --dir to add processes.

Each process needs ca.pem, secret, NAME.pem and NAME-key.pem. A user's machine needs ca.pem, and the
secret or a token. Keep ca-key.pem private, because anyone who has it can add nodes to the cluster.

Nodes reload these files without a restart. The secret and the authority are each replaced in three
steps, which take no names: add, switch and drop. After each step, copy the changed files to all
nodes, and check with weir nodes keys that they have them.`,
		Example: `  weir ca jm1 tm1 tm2 --dir keys --host weir.example.com
  weir ca --renew jm1 --dir keys
  weir ca --rotate-secret add --dir keys`,
		Args: func(cmd *cobra.Command, names []string) error {
			if rotates(cmd) {
				return nil
			}
			return cobra.MinimumNArgs(1)(cmd, names)
		},
		RunE: func(cmd *cobra.Command, names []string) error {
			if !rotates(cmd) {
				return o.sign(cmd.OutOrStdout(), names)
			}
			if len(names) > 0 || len(o.hosts) > 0 {
				return errors.New("a rotation is for the whole cluster: leave out the names and --host")
			}
			return o.rotate(cmd.OutOrStdout(), cmd.Flags().Changed("rotate-ca"))
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.dir, "dir", "./weir-ca", "folder of the certificate authority")
	f.StringSliceVar(&o.hosts, "host", nil, "host names or addresses by which browsers reach the processes, separated by commas")
	f.BoolVar(&o.renew, "renew", false, "replace the certificates and keys of the named processes; without --host, they keep their host names")
	f.StringVar(&o.rotateSecret, "rotate-secret", "", "take a step towards a new cluster secret: add, switch or drop")
	f.StringVar(&o.rotateCA, "rotate-ca", "", "take a step towards a new certificate authority: add, switch or drop; switch renews all certificates in --dir")
	cli.AddFormat(cmd, &o.format)
	cmd.MarkFlagsMutuallyExclusive("renew", "rotate-secret", "rotate-ca")
	return cmd
}

func rotates(cmd *cobra.Command) bool {
	return cmd.Flags().Changed("rotate-secret") || cmd.Flags().Changed("rotate-ca")
}

func (o caOptions) sign(w io.Writer, names []string) (err error) {
	now := time.Now()
	var a *cluster.Authority
	sign := (*cluster.Authority).Sign
	if o.renew {
		sign = (*cluster.Authority).Renew
		a, err = cluster.LoadAuthority(o.dir)
	} else {
		a, err = cluster.OpenAuthority(o.dir, now)
	}
	if err != nil {
		return err
	}
	files := map[string]map[string]string{} // of each process, by the flags that take them
	for _, name := range names {
		if err := sign(a, name, o.hosts, now); err != nil {
			return err
		}
		files[name] = map[string]string{}
		for _, k := range keyFiles(o.dir, name) {
			files[name][k[0]] = k[1]
		}
		if o.format != "json" {
			sayKeys(w, o.dir, name)
		}
	}
	if o.format == "json" {
		return cli.PrintJSON(w, files)
	}
	return nil
}

// rotate takes a step with the authority or else with the secret, and says what to do next.
func (o caOptions) rotate(w io.Writer, authority bool) error {
	flag, step := "--rotate-secret", cluster.Step(o.rotateSecret)
	if authority {
		flag, step = "--rotate-ca", cluster.Step(o.rotateCA)
	}
	changed, err := o.takeStep(step, authority)
	if err != nil {
		return fmt.Errorf("%s: %w", flag, err)
	}
	if o.format == "json" {
		return cli.PrintJSON(w, map[string][]string{"changed": changed})
	}
	for _, path := range changed {
		fmt.Fprintln(w, "changed", path)
	}
	fmt.Fprintln(w, "give every node its changed files, and check with weir nodes keys --wait 5m")
	if next, more := map[cluster.Step]cluster.Step{cluster.Add: cluster.Switch, cluster.Switch: cluster.Drop}[step]; more {
		fmt.Fprintf(w, "update the clients that have a copy, and then run weir ca %s %s\n", flag, next)
	}
	return nil
}

func (o caOptions) takeStep(step cluster.Step, authority bool) (changed []string, _ error) {
	if !authority {
		path, err := cluster.RotateSecret(o.dir, step)
		return []string{path}, err
	}
	a, err := cluster.LoadAuthority(o.dir)
	if err != nil {
		return nil, err
	}
	return a.Rotate(step, time.Now())
}

// sayKeys prints the part of a process's configuration that names its keys.
func sayKeys(w io.Writer, dir, name string) {
	fmt.Fprintf(w, "# %s\n", name)
	for _, k := range keyFiles(dir, name) {
		fmt.Fprintf(w, "%s: %s\n", k[0], k[1])
	}
}

// keyFiles returns the flags that name the keys of a process, each with its file.
func keyFiles(dir, name string) [][2]string {
	in := func(file string) string { return filepath.Join(dir, file) }
	return [][2]string{{"tls-ca", in("ca.pem")}, {"tls-cert", in(name + ".pem")}, {"tls-key", in(name + "-key.pem")}, {"secret-file", in("secret")}}
}
