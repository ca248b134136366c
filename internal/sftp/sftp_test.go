package sftp

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/sftp/sftptest"
)

// A server is talked to only when its key is known.
func TestHostKeys(t *testing.T) {
	s, dir := sftptest.Start(t, 1), t.TempDir()
	other := sftptest.Start(t, 2)
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	empty, known := write("empty", ""), write("known", s.Known+"\n")
	changed := write("changed", strings.Replace(other.Known, other.Address[strings.IndexByte(other.Address, ':')+1:], s.Address[strings.IndexByte(s.Address, ':')+1:], 1)+"\n")
	for _, tt := range []struct {
		name string
		o    Options
		want string // of the error
	}{
		{"known", Options{KnownHosts: known}, ""},
		{"pinned", Options{HostKey: s.HostKey}, ""},
		{"not known", Options{KnownHosts: empty}, "is not known: if whoever runs the server says that it is ssh-ed25519 " + s.HostKey + ", set host_key: " + s.HostKey + " or add the key to " + empty},
		{"another one is known", Options{KnownHosts: changed}, "the server's key is ssh-ed25519 " + s.HostKey + ", and line 1 of " + changed + " has another"},
		{"another one is pinned", Options{HostKey: other.HostKey}, "the server's key is ssh-ed25519 " + s.HostKey + ", and host_key names another"},
		{"no fingerprint", Options{HostKey: "ssh-ed25519"}, "want a fingerprint as ssh-keygen -l prints it"},
		{"wrong password", Options{HostKey: s.HostKey, Password: secret.Plain("lemon")}, "does not let ann in"},
		{"no key file", Options{HostKey: s.HostKey, Key: secret.Plain(filepath.Join(dir, "none"))}, "the key: open " + filepath.Join(dir, "none")},
		{"no file of hosts", Options{KnownHosts: filepath.Join(dir, "none")}, "known_hosts: open " + filepath.Join(dir, "none")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.o.Address, tt.o.User = s.Address, sftptest.User
			if tt.o.Password.Reveal() == "" {
				tt.o.Password = secret.Plain(sftptest.Password)
			}
			c := New(tt.o)
			defer c.Close()
			_, err := c.Stat(dir)
			if tt.want == "" && err != nil || tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)) {
				t.Errorf("got %v, want %q", err, tt.want)
			}
			if errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%v passes for a file that the server does not have", err)
			}
		})
	}
}

// OpenSSH hangs up on an address whose logins failed: that is said, for the refusal itself may be long past.
func TestTurnedAway(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
	o := Options{Address: l.Addr().String(), User: "ann", Password: secret.Plain("lemon"), HostKey: sftptest.Start(t, 1).HostKey, Silence: time.Minute}
	if _, err := o.dial(t.Context()); !errors.Is(err, ErrLost) || !strings.Contains(err.Error(), "see that the key or the password of ann is right") {
		t.Errorf("got %v", err)
	}
}

// A file that is read survives cut connections, unless it is another one then.
func TestReadOverCuts(t *testing.T) {
	s, name := sftptest.Start(t, 1), filepath.Join(t.TempDir(), "in")
	want := bytes.Repeat([]byte("0123456789abcdef"), 1<<15)
	if err := os.WriteFile(name, want, 0o600); err != nil {
		t.Fatal(err)
	}
	c := New(Options{Address: s.Address, User: sftptest.User, Password: secret.Plain(sftptest.Password), HostKey: s.HostKey, Backoff: objstore.Backoff{First: 1}})
	defer c.Close()
	f, err := c.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	var got []byte
	for buf := make([]byte, 100_000); ; {
		n, err := f.Read(buf)
		got = append(got, buf[:n]...)
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		s.Cut()
	}
	if !bytes.Equal(got, want) {
		t.Errorf("got %d bytes, want %d, or others", len(got), len(want))
	}
	if err := os.WriteFile(name, bytes.Repeat([]byte("x"), len(want)), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Cut()
	if _, err := f.ReadAt(make([]byte, 10), 0); err == nil || !strings.Contains(err.Error(), "written anew") {
		t.Errorf("of another file: %v", err)
	}
}

func TestErrorsOfTheSocketAreRetried(t *testing.T) {
	s := sftptest.Start(t, 1)
	c := New(Options{
		Address: s.Address, User: sftptest.User, Password: secret.Plain(sftptest.Password), HostKey: s.HostKey,
		Backoff: objstore.Backoff{First: 1},
	})
	defer c.Close()
	for cause, retried := range map[error]bool{
		&net.OpError{Op: "read", Err: syscall.ECONNRESET}: true,
		&net.OpError{Op: "write", Err: syscall.EPIPE}:     true,
		io.ErrUnexpectedEOF:                               true,
		os.ErrPermission:                                  false,
	} {
		var first *link
		err := c.do(func(l *link) error {
			if first != nil && l != first {
				return nil
			}
			first = l
			return named("read", "in", cause)
		})
		if (err == nil) != retried {
			t.Errorf("after %q: got %v, want a new connection: %t", cause, err, retried)
		}
	}
}
