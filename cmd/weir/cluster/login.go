package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os/exec"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/web/sso"
)

// login is a run of weir login.
type login struct {
	*client.Conn
	port            uint16
	noBrowser, show bool
}

func loginCommand(c *client.Conn) *cobra.Command {
	l := &login{Conn: c}
	cmd := &cobra.Command{
		Use: "login", Short: "Log in to a cluster with single sign-on", Args: cobra.NoArgs,
		Long: `Opens the cluster's OpenID provider in a browser, and saves a session that lasts 12 hours. Commands
for the same --job-manager use it, unless they are given a token or the cluster secret.

If the browser runs on another machine, choose a --port and forward it with ssh -L.`,
		Example: `  weir login --env prod
  weir login --print`,
		RunE: func(cmd *cobra.Command, _ []string) error { return l.run(cmd.Context(), cmd.ErrOrStderr()) },
	}
	f := cmd.Flags()
	f.Uint16Var(&l.port, "port", 0, "port of 127.0.0.1 to which the browser returns (default: any free one)")
	f.BoolVar(&l.noBrowser, "no-browser", false, "only print the address to open")
	f.BoolVar(&l.show, "print", false, "print the session as a password for the SQL server, and log in only if needed")
	return cmd
}

func (l *login) run(ctx context.Context, notes io.Writer) error {
	if err := l.Reach(ctx); err != nil {
		return err
	}
	saved, err := l.Target.Session()
	if err != nil {
		return err
	}
	if given, _ := l.Target.Credential(); given != saved && !l.show { // Reach has reported its error
		fmt.Fprintln(notes, "warning: commands ignore the session while they are given a token or the cluster secret")
	}
	if saved != "" && l.show {
		me, err := l.API.WithToken(saved).Me(ctx, api.MeParams{})
		if err == nil {
			return l.report(api.Session{Name: me.Name, Role: me.Role, Token: saved})
		}
		if !errors.Is(err, api.Unauthenticated) {
			return err
		}
	}
	session, err := l.signOn(ctx, notes)
	if err != nil {
		return err
	}
	if err := endSession(ctx, l.Conn, saved); err != nil { // weir logout could not end it later
		return err
	}
	if err := l.Target.SaveSession(session.Token); err != nil {
		return err
	}
	return l.report(session)
}

func (l *login) report(s api.Session) error {
	if l.show {
		return l.Print(s, func(w io.Writer) { fmt.Fprintln(w, s.Token) })
	}
	return l.Done(nil, "logged in as %s with the role %s", s.Name, s.Role)
}

// signOn sends the browser to the provider, from where it comes back by way of the web console.
func (l *login) signOn(ctx context.Context, notes io.Writer) (none api.Session, err error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", fmt.Sprintf("127.0.0.1:%d", l.port))
	if err != nil {
		return none, fmt.Errorf("%w: choose another --port", err)
	}
	defer listener.Close()
	begun, err := l.API.BeginSignOn(ctx, api.SignOnRequest{Port: listener.Addr().(*net.TCPAddr).Port})
	if err != nil {
		return none, err
	}
	if begun.URL == "" {
		return none, errors.New("this cluster has no single sign-on: pass a token with --token or WEIR_TOKEN")
	}
	fmt.Fprintln(notes, "log in at", begun.URL)
	if !l.noBrowser {
		openBrowser(begun.URL)
	}
	answer, err := sso.AwaitBrowser(ctx, listener, begun.State)
	if err != nil {
		return none, err
	}
	if answer.Has("error") {
		return none, fmt.Errorf("the OpenID provider refused with %q: %q", answer.Get("error"), answer.Get("error_description"))
	}
	return l.API.FinishSignOn(ctx, api.SignOnCode{Code: answer.Get("code"), Verifier: begun.Verifier})
}

// openBrowser tries to open a web page. If that fails, the user has the printed address.
func openBrowser(address string) {
	if u, err := url.Parse(address); err != nil || u.Scheme != "https" && u.Scheme != "http" {
		return
	}
	opener := "xdg-open"
	if runtime.GOOS == "darwin" {
		opener = "open"
	}
	go exec.Command(opener, address).Run()
}

func logoutCommand(c *client.Conn) *cobra.Command {
	return &cobra.Command{
		Use: "logout", Short: "End the session of weir login", Args: cobra.NoArgs,
		Long:    `Ends the saved session, also for programs that have a copy of it.`,
		Example: `  weir logout --env prod`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			saved, err := c.Target.Session()
			if err := errors.Join(c.Target.Err(), err); err != nil || saved == "" {
				return c.Done(err, "not logged in to %s", c.Target.Address)
			}
			if err := endSession(cmd.Context(), c, saved); err != nil {
				return err
			}
			return c.Done(c.Target.ForgetSession(), "logged out of %s", c.Target.Address)
		},
	}
}

// endSession makes sure that the cluster refuses a session, which may be empty.
func endSession(ctx context.Context, c *client.Conn, session string) error {
	if session == "" {
		return nil
	}
	err := c.Reach(ctx)
	if err == nil {
		err = c.API.WithToken(session).LogOut(ctx)
	}
	if err == nil || errors.Is(err, api.Unauthenticated) {
		return nil
	}
	return fmt.Errorf("the saved session may still be valid: %w", err)
}
