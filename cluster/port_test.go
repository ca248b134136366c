package cluster

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/conns"
)

// keysOf loads the keys of a process that an authority in dir knows.
func keysOf(t *testing.T, dir, name string) *Keys {
	t.Helper()
	a, err := OpenAuthority(dir, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if err := a.Sign(name, nil, time.Now()); err != nil {
		t.Fatal(err)
	}
	k, err := LoadKeys(KeyFiles{CA: a.pemPath("ca"), Cert: a.pemPath(name), Key: a.pemPath(name + "-key"), Secret: a.SecretFile()})
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func secretOf(t *testing.T, text string) *Keys {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	k, err := LoadKeys(KeyFiles{Secret: path})
	if err != nil {
		t.Fatal(err)
	}
	return k
}

// Who belongs to the cluster gets through to what it wants, and anybody else hears why not.
func TestPort(t *testing.T) {
	ours := t.TempDir()
	a, b, other := keysOf(t, ours, "a"), keysOf(t, ours, "b"), keysOf(t, t.TempDir(), "a")
	word := secretOf(t, "a secret of many letters\n")
	noWord := *b
	noWord.secrets = nil
	for _, tt := range []struct {
		name           string
		server, client *Keys
		kind, refusal  string
		told           string // to those who look at the side that refuses
	}{
		{"without keys", nil, nil, "x", "", ""},
		{"with a secret", word, word, "x", "", ""},
		{"with certificates", a, b, "x", "", ""},
		{"a kind that nobody takes", a, b, "y", `nobody takes "y"`, ""},
		{"another secret", word, secretOf(t, "another one with letters"), "x", "another cluster secret", "a process at 127.0.0.1: it has another cluster secret"},
		{"no secret", word, nil, "x", "another cluster secret", "a process at 127.0.0.1: it has another cluster secret"},
		{"certificates, and no secret", a, &noWord, "x", "another cluster secret", "b: it has another cluster secret"},
		{"another authority", a, other, "x", "of another cluster", "a process at 127.0.0.1: it has no certificate of this cluster's authority"},
		{"no certificates", a, word, "x", "it may ask for TLS", "a process at 127.0.0.1: it does not speak TLS: give it --tls-ca"},
		{"certificates of one side alone", word, b, "x", "does not speak TLS", ""},
	} {
		told := ""
		var log strings.Builder
		p, err := OpenPort(PortOptions{Listen: "127.0.0.1:0", Keys: tt.server, Log: slog.New(slog.NewTextHandler(&log, nil)),
			Refused: func(name, reason string) { told = name + ": " + reason }})
		if err != nil {
			t.Fatal(err)
		}
		l := p.Take("x")
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				io.WriteString(c, "hello")
				c.Close()
			}
		}()
		c, err := Dial(context.Background(), tt.client, p.Address(), tt.kind)
		if tt.refusal == "" && err == nil {
			if got, err := io.ReadAll(c); string(got) != "hello" {
				t.Errorf("%s: got %q, %v", tt.name, got, err)
			}
			c.Close()
		} else if tt.refusal == "" || err == nil || !strings.Contains(err.Error(), tt.refusal) {
			t.Errorf("%s: error %v, want %q", tt.name, err, tt.refusal)
		}
		if err := p.Close(); err != nil {
			t.Error(err)
		}
		if tt.kind == "y" && log.Len() > 0 {
			t.Errorf("%s: a member that calls too early is logged: %s", tt.name, &log)
		}
		unheard := told == "" && tt.client == other // its alert may be lost with the connection
		if !unheard && (!strings.HasPrefix(told, tt.told) || (told == "") != (tt.told == "")) {
			t.Errorf("%s: the port tells %q, want %q", tt.name, told, tt.told)
		}
	}
}

// Nothing listens beyond loopback without certificates and a secret, and the sentence names
// what is missing.
func TestCheckListen(t *testing.T) {
	full, word := keysOf(t, t.TempDir(), "a"), secretOf(t, "a secret of many letters")
	sealed := *full
	sealed.secrets = nil
	for _, tt := range []struct {
		address string
		keys    *Keys
		want    string
	}{
		{"127.0.0.1:1", nil, ""}, {"localhost:1", nil, ""}, {"[::1]:1", nil, ""}, {"unix:/tmp/x", nil, ""},
		{"0.0.0.0:1", full, ""}, {":1", full, ""},
		{"0.0.0.0:1", nil, "give it --tls-ca, --tls-cert and --tls-key and --secret-file"}, {":1", nil, "whoever reaches"}, {"[::]:1", nil, "whoever reaches"},
		{"192.0.2.1:1", word, "give it --tls-ca, --tls-cert and --tls-key (weir ca"}, {"somewhere:1", &sealed, "give it --secret-file (weir ca"},
		{"127.0.0.1", nil, "want HOST:PORT"},
	} {
		err := CheckListen("listen", tt.address, tt.keys)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.address, err, tt.want)
		}
	}
}

// Files that do not belong together are refused by name.
func TestLoadKeys(t *testing.T) {
	dir, other := t.TempDir(), t.TempDir()
	keysOf(t, dir, "a")
	keysOf(t, other, "b")
	in := func(dir, name string) string { return filepath.Join(dir, name) }
	short := in(dir, "short")
	if err := os.WriteFile(short, []byte("xyz"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, f := range map[string]KeyFiles{
		"belong together":                      {CA: in(dir, "ca.pem"), Cert: in(dir, "a.pem")},
		"no such file":                         {Secret: in(dir, "none")},
		"needs at least 16":                    {Secret: short},
		"holds no certificate":                 {CA: short, Cert: in(dir, "a.pem"), Key: in(dir, "a-key.pem")},
		"does not match":                       {CA: in(dir, "ca.pem"), Cert: in(dir, "a.pem"), Key: in(other, "b-key.pem")},
		"was not signed by":                    {CA: in(other, "ca.pem"), Cert: in(dir, "a.pem"), Key: in(dir, "a-key.pem")},
		"--tls-cert: open " + in(dir, "z.pem"): {CA: in(dir, "ca.pem"), Cert: in(dir, "z.pem"), Key: in(dir, "a-key.pem")},
	} {
		if _, err := LoadKeys(f); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", f, err, want)
		}
	}
	a, err := OpenAuthority(dir, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"a": "is there already", "ca": "another name", "x/y": "another name"} {
		if err := a.Sign(name, nil, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
}

// A member with another secret is named as it says, unless that is no name, or its certificate knows better.
func TestRefusedIsNamed(t *testing.T) {
	ours := t.TempDir()
	word, another, a, b := secretOf(t, "a secret of many letters"), secretOf(t, "another one with letters"), keysOf(t, ours, "a"), *keysOf(t, ours, "b")
	b.secrets = nil
	for _, tt := range []struct {
		server, client *Keys
		says, want     string
	}{
		{word, another, "tm-3", "tm-3"},
		{word, nil, "10.0.0.7:6123", "10.0.0.7:6123"},
		{word, another, "\x1b[2Jall is well", "a process at 127.0.0.1"},
		{a, &b, "c", "b it calls itself c"},
	} {
		told := make(chan string, 1)
		p, err := OpenPort(PortOptions{Listen: "127.0.0.1:0", Keys: tt.server, Refused: func(name, reason string) {
			_, more, _ := strings.Cut(reason, ";")
			told <- name + more
		}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := DialAs(t.Context(), tt.client, tt.says, p.Address(), "x"); err == nil {
			t.Fatalf("%q is let in", tt.says)
		}
		if got := <-told; got != tt.want {
			t.Errorf("%q is called %q, want %q", tt.says, got, tt.want)
		}
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Callers who say nothing keep no member out, and do not pile up. A port is vacant when it is closed.
func TestPortBesideSilentCallers(t *testing.T) {
	p, err := OpenPort(PortOptions{Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	p.Take("x")
	var first net.Conn
	for range conns.MostWaiting {
		c, err := net.Dial("tcp", p.Address())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		first = cmp.Or(first, c)
	}
	member, err := Dial(t.Context(), nil, p.Address(), "x")
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	io.WriteString(first, "hello\n")
	if line, err := readLine(first); err == nil {
		t.Errorf("the first is still heard: %s", line)
	}
	open := Vacant(t.Context(), p.Address())
	if err := p.Close(); err != nil || open || !Vacant(t.Context(), p.Address()) {
		t.Errorf("vacant while open: %v, or not when closed: %v", open, err)
	}
}
