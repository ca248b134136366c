package people

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/internal/reload"
)

// A Door is how a server of a lake lets in those who reach it.
type Door struct {
	*Cluster  // set before the command runs
	login     bool
	cert, key string
}

// AddFlags adds those of a server to a command that has the flags of target.AddFlags.
func (d *Door) AddFlags(cmd *cobra.Command) {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		d.Cluster = Of(cmd)
		if err := d.target.Err(); err != nil && d.login {
			return err
		}
		return run(cmd, args)
	}
	f := cmd.Flags()
	f.BoolVar(&d.login, "login", false, "with --listen, require clients to log in with a token of the cluster as the password")
	f.StringVar(&d.cert, "tls-cert", "", "with --listen, the TLS certificate of this server; weir ca creates one")
	f.StringVar(&d.key, "tls-key", "", "with --listen, the private key of --tls-cert")
}

// Listen returns where clients connect, and how connections are encrypted; nil: not at all. Who can be
// reached from other machines needs a certificate, and asks who people are.
func (d *Door) Listen(ctx context.Context, flag, address string) (net.Listener, *tls.Config, error) {
	if err := cli.LoopbackOnly(flag, address); err != nil && (!d.login || d.cert == "") {
		return nil, nil, err
	}
	if (d.cert == "") != (d.key == "") {
		return nil, nil, errors.New("--tls-cert and --tls-key belong together: weir ca makes both")
	}
	var conf *tls.Config
	if d.cert != "" {
		var err error
		conf, err = reload.Server(reload.File{Flag: "--tls-cert", Path: d.cert}, reload.File{Flag: "--tls-key", Path: d.key})
		if err != nil {
			return nil, nil, fmt.Errorf("%w: weir ca makes the certificate and its key", err)
		}
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	return l, conf, err
}

// Tells returns what resolves a name to its ID; nil where nobody is asked.
func (d *Door) Tells() func(ctx context.Context, token, name string) (string, bool, error) {
	if !d.login {
		return nil
	}
	return d.Known
}

// Asks returns what tells who somebody is; nil where nobody is asked.
func (d *Door) Asks() func(ctx context.Context, token string) (catalog.Person, error) {
	if !d.login {
		return nil
	}
	return d.Who
}
