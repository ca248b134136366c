package cluster

import (
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A keyedNode is a port with its own copy of the files of an authority.
type keyedNode struct {
	*Port
	name, dir string
}

func (n keyedNode) copyFrom(t *testing.T, from string) {
	t.Helper()
	for _, file := range []string{"ca.pem", "secret", n.name + ".pem", n.name + "-key.pem"} {
		text, err := os.ReadFile(filepath.Join(from, file))
		must(t, err)
		must(t, os.WriteFile(filepath.Join(n.dir, file), text, 0o600))
	}
}

func openKeyedNode(t *testing.T, a *Authority, name string) keyedNode {
	t.Helper()
	must(t, a.Sign(name, []string{name + ".example.com", "192.0.2.1"}, time.Now()))
	n := keyedNode{name: name, dir: t.TempDir()}
	n.copyFrom(t, a.dir)
	in := func(file string) string { return filepath.Join(n.dir, file) }
	keys, err := LoadKeys(KeyFiles{CA: in("ca.pem"), Cert: in(name + ".pem"), Key: in(name + "-key.pem"), Secret: in("secret")})
	must(t, err)
	n.Port, err = OpenPort(PortOptions{Listen: "127.0.0.1:0", Keys: keys})
	must(t, err)
	t.Cleanup(func() { must(t, n.Close()) })
	return n
}

// Nodes that get the files of each step at different times accept each other throughout. A node that missed the
// rotation is refused in the end, and a step out of order changes nothing.
func TestRotation(t *testing.T) {
	for name, rotate := range map[string]func(dir string, step Step) error{
		"secret": func(dir string, step Step) error { _, err := RotateSecret(dir, step); return err },
		"authority": func(dir string, step Step) error {
			a, err := LoadAuthority(dir)
			must(t, err)
			_, err = a.Rotate(step, time.Now())
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			ca, err := OpenAuthority(t.TempDir(), time.Now())
			must(t, err)
			a, b, left := openKeyedNode(t, ca, "a"), openKeyedNode(t, ca, "b"), openKeyedNode(t, ca, "left")
			steps := []Step{Add, Switch, Drop}
			for _, step := range steps {
				for _, other := range slices.DeleteFunc(slices.Clone(steps), func(s Step) bool { return s == step }) {
					if err := rotate(ca.dir, other); err == nil || !strings.HasSuffix(err.Error(), " is "+string(step)) {
						t.Fatalf("%s in place of %s: %v", other, step, err)
					}
				}
				must(t, rotate(ca.dir, step))
				for _, n := range []keyedNode{a, b} {
					n.copyFrom(t, ca.dir)
					_, err := a.KeysAt(t.Context(), b.Address())
					must(t, err)
					_, err = b.KeysAt(t.Context(), a.Address())
					must(t, err)
				}
				got, err := a.KeysAt(t.Context(), b.Address())
				must(t, err)
				want, err := SharedKeys(ca.SecretFile(), ca.pemPath("ca"))
				must(t, err)
				if !slices.Equal(got.Secrets, want.Secrets) || !slices.Equal(got.Authorities, want.Authorities) || got.Issuer.Fingerprint != want.Authorities[0] || got.Problem != "" {
					t.Errorf("after %s, b has %+v, want %+v", step, got, want)
				}
			}
			if _, err := left.KeysAt(t.Context(), a.Address()); err == nil {
				t.Error("the old keys are still accepted")
			}
			must(t, rotate(ca.dir, Add)) // the next rotation
		})
	}
}

// A renewed certificate has the names of the old one. Until its key has arrived too, the node uses the old pair.
func TestRenew(t *testing.T) {
	ca, err := OpenAuthority(t.TempDir(), time.Now())
	must(t, err)
	n := openKeyedNode(t, ca, "a")
	keys := n.opts.Keys
	before, old := keys.Status(), keys.tls.Get().certificate().Leaf
	must(t, ca.Renew("a", nil, time.Now()))
	text, err := os.ReadFile(ca.pemPath("a"))
	must(t, err)
	must(t, os.WriteFile(filepath.Join(n.dir, "a.pem"), text, 0o600))
	half, err := n.KeysAt(t.Context(), n.Address())
	if err != nil || half.Certificate.Fingerprint != before.Certificate.Fingerprint || !strings.Contains(half.Problem, "does not match") {
		t.Errorf("with half of the pair: %+v, %v", half, err)
	}
	n.copyFrom(t, ca.dir)
	served, err := keys.API().GetCertificate(nil)
	must(t, err)
	if now := served.Leaf; now.Equal(old) || !slices.Equal(now.DNSNames, old.DNSNames) || len(now.IPAddresses) != len(old.IPAddresses) || keys.Status().Problem != "" {
		t.Errorf("it serves %v %v, and had %v %v: %+v", now.DNSNames, now.IPAddresses, old.DNSNames, old.IPAddresses, keys.Status())
	}
	if err := ca.Renew("nobody", nil, time.Now()); err == nil || !strings.Contains(err.Error(), "no certificate of nobody") {
		t.Errorf("a name without a certificate: %v", err)
	}
}

// A file with one secret gives the proof that older versions expect. A bad line is named, and not quoted.
func TestSecretFile(t *testing.T) {
	sum := sha256.Sum256([]byte("weir cluster: a secret of many letters"))
	if got := secretOf(t, "\n a secret of many letters\r\n\n").proof(); got != hex.EncodeToString(sum[:]) {
		t.Errorf("the proof is %s", got)
	}
	for text, want := range map[string]string{"a secret of many letters\nxyzzy\n": "line 2 has 5 characters", " \n": "is empty"} {
		if _, err := parseSecrets("file", []byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "xyzzy") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
