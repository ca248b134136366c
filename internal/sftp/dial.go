package sftp

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/weirstream/weir/internal/objstore"
)

// machineHosts is where a machine keeps the keys of servers for all its users.
const machineHosts = "/etc/ssh/ssh_known_hosts"

// dial connects and logs in. An error that is not ErrLost is final.
func (o *Options) dial(ctx context.Context) (*link, error) {
	auth, err := o.auth()
	if err != nil {
		return nil, err
	}
	address := o.Address
	if _, _, err := net.SplitHostPort(address); err != nil {
		address = net.JoinHostPort(strings.Trim(address, "[]"), "22")
	}
	known, err := o.known()
	if err != nil {
		return nil, err
	}
	// A server shows the key that the client asks for first, so each kind is asked for by itself.
	var refused error
	for _, kind := range kinds(address, known) {
		var stranger error
		l, err := o.login(ctx, address, &ssh.ClientConfig{User: o.User, Auth: auth, HostKeyAlgorithms: kind, HostKeyCallback: func(host string, at net.Addr, key ssh.PublicKey) error {
			if err := known(host, at, key); err != nil {
				stranger = o.stranger(key, err)
			}
			return stranger
		}})
		var none *ssh.AlgorithmNegotiationError
		switch {
		case stranger != nil && (refused == nil || errors.As(refused, &none)):
			refused = stranger
		case stranger != nil:
		case !errors.As(err, &none):
			return l, err
		case refused == nil:
			refused = err
		}
	}
	return nil, refused
}

// A RefusedError says that a server does not know the user, or his key or password. To try again soon may lock his account.
type RefusedError struct {
	User string
	Err  error // what Unwrap returns
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the server does not let %s in: see that it knows the key or the password: %v", e.User, e.Err)
}

// Unwrap returns what the protocol said.
func (e *RefusedError) Unwrap() error { return e.Err }

// login connects to a server that takes one of the client's algorithms.
func (o *Options) login(ctx context.Context, address string, c *ssh.ClientConfig) (*link, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Silence)
	defer cancel()
	conn, err := objstore.StallAfter(o.Silence, new(net.Dialer).DialContext)(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrLost, err)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	in, channels, requests, err := ssh.NewClientConn(conn, address, c)
	if err != nil {
		conn.Close()
		if errors.As(err, new(*ssh.AlgorithmNegotiationError)) {
			return nil, err
		}
		if loginRefused(err) {
			return nil, &RefusedError{o.User, err}
		}
		return nil, fmt.Errorf("%w before the login: %v: servers turn an address away for a while after logins that failed, so see that the key or the password of %s is right", ErrLost, err, o.User) // not what it wraps: that may be io.EOF
	}
	s := ssh.NewClient(in, channels, requests)
	files, err := sftp.NewClient(s, sftp.UseConcurrentWrites(true))
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("the server offers no SFTP: %v", err)
	}
	return &link{files, s}, nil
}

// auth returns how the user proves who he is.
func (o *Options) auth() ([]ssh.AuthMethod, error) {
	password, key := o.Password.Reveal(), o.Key.Reveal()
	if key == "" {
		return []ssh.AuthMethod{ssh.Password(password), ssh.KeyboardInteractive(func(_, _ string, questions []string, _ []bool) ([]string, error) {
			return slices.Repeat([]string{password}, len(questions)), nil
		})}, nil
	}
	text, from := []byte(key), "the key"
	if !strings.HasPrefix(key, "-----BEGIN") {
		var err error
		if text, err = os.ReadFile(key); err != nil {
			return nil, fmt.Errorf("the key: %v", err) // not what it wraps: that would say that a file of the server is not there
		}
		from = key
	}
	signer, err := ssh.ParsePrivateKey(text)
	if missing := new(ssh.PassphraseMissingError); errors.As(err, &missing) {
		if password == "" {
			return nil, fmt.Errorf("%s is encrypted: give its passphrase as the password", from)
		}
		signer, err = ssh.ParsePrivateKeyWithPassphrase(text, []byte(password))
	}
	if err != nil {
		return nil, fmt.Errorf("%s cannot be used: %w", from, err)
	}
	return []ssh.AuthMethod{ssh.PublicKeys(signer)}, nil
}

// known returns what judges the server's key.
func (o *Options) known() (ssh.HostKeyCallback, error) {
	if o.HostKey != "" {
		if sum, ok := strings.CutPrefix(o.HostKey, "SHA256:"); !ok || !isSum(sum) {
			return nil, fmt.Errorf("host_key is %q: want a fingerprint as ssh-keygen -l prints it, such as SHA256:mVPwvezndPv/ARoIadVY98vAC0g+P/5633yTC4d/wXE", o.HostKey)
		}
		return func(_ string, _ net.Addr, key ssh.PublicKey) error {
			if ssh.FingerprintSHA256(key) != strings.TrimRight(o.HostKey, "=") {
				return errors.New("host_key names another")
			}
			return nil
		}, nil
	}
	files := []string{o.KnownHosts}
	if o.KnownHosts == "" {
		files = slices.DeleteFunc([]string{userHosts(), machineHosts}, func(name string) bool {
			_, err := os.Stat(name)
			return errors.Is(err, fs.ErrNotExist)
		})
	}
	known, err := knownhosts.New(files...)
	if err != nil {
		return nil, fmt.Errorf("known_hosts: %v", err)
	}
	return known, nil
}

func isSum(text string) bool {
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	return err == nil && len(b) == 32
}

func userHosts() string {
	home, _ := os.UserHomeDir() // without one there is no file either
	return filepath.Join(home, ".ssh", "known_hosts")
}

// stranger says how a server's key becomes known.
func (o *Options) stranger(key ssh.PublicKey, why error) error {
	is := key.Type() + " " + ssh.FingerprintSHA256(key)
	file := cmp.Or(o.KnownHosts, userHosts())
	var other *knownhosts.KeyError
	switch {
	case o.HostKey != "":
		return fmt.Errorf("the server's key is %s, and host_key names another: ask whoever runs the server which is right", is)
	case errors.As(why, &other) && len(other.Want) == 0:
		return fmt.Errorf("the server's key is not known: if whoever runs the server says that it is %s, set host_key: %s or add the key to %s", is, ssh.FingerprintSHA256(key), file)
	case errors.As(why, &other):
		return fmt.Errorf("the server's key is %s, and line %d of %s has another: ask whoever runs the server whether it changed, and then correct that line", is, other.Want[0].Line, other.Want[0].Filename)
	}
	return fmt.Errorf("the server's key %s is refused: %w", is, why)
}

// kinds returns the kinds of keys to ask a server for, one after the other: those that are known of it
// come first.
func kinds(address string, known ssh.HostKeyCallback) [][]string {
	all := [][]string{{ssh.KeyAlgoED25519}, {ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521}, {ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256}}
	var other *knownhosts.KeyError
	if err := known(address, new(net.TCPAddr), noKey{}); !errors.As(err, &other) || len(other.Want) == 0 {
		return all
	}
	has := func(kind []string) bool {
		return slices.ContainsFunc(other.Want, func(k knownhosts.KnownKey) bool {
			return slices.Contains(kind, k.Key.Type()) || k.Key.Type() == ssh.KeyAlgoRSA && kind[0] == ssh.KeyAlgoRSASHA512
		})
	}
	slices.SortStableFunc(all, func(a, b []string) int {
		switch {
		case has(a) == has(b):
			return 0
		case has(a):
			return -1
		}
		return 1
	})
	return all
}

// noKey is no server's: asked about it, known_hosts tells what it wants.
type noKey struct{ ssh.PublicKey }

func (noKey) Type() string    { return "none" }
func (noKey) Marshal() []byte { return nil }

// loginRefused reports whether the server accepted none of the credentials. Package ssh has no error value for that.
func loginRefused(err error) bool { return strings.Contains(err.Error(), "unable to authenticate") }
