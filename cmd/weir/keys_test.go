package main

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
)

// A process that others could reach refuses to start without keys, before it does anything.
func TestListensWithKeysOnly(t *testing.T) {
	runsServers(t)
	dir := filepath.Join(t.TempDir(), "none")
	for _, args := range [][]string{
		{"jobmanager", "--dir", dir, "--listen", "0.0.0.0:0"},
		{"jobmanager", "--dir", dir, "--listen", "127.0.0.1:0", "--task-managers", "0.0.0.0:0"},
		{"taskmanager", "--dir", dir, "--rows", "0.0.0.0:0"},
		{"dev", "--dir", dir, "--listen", "0.0.0.0:0"},
	} {
		if _, _, err := weir(t, args...); err == nil || !strings.Contains(err.Error(), "can be reached from other machines") || !strings.Contains(err.Error(), "0.0.0.0:0") {
			t.Errorf("%v: %v", args, err)
		}
	}
}

// What weir ca makes encrypts the API and keeps out who does not know the secret.
func TestGuardedAPI(t *testing.T) {
	ca := filepath.Join(t.TempDir(), "ca")
	out, _, err := weir(t, "ca", "--dir", ca, "jm1", "tm1")
	if err != nil || !strings.Contains(out, "tls-cert: "+filepath.Join(ca, "tm1.pem")) {
		t.Fatalf("weir ca: %q, %v", out, err)
	}
	in := func(name string) string { return filepath.Join(ca, name) }
	keys, err := cluster.LoadKeys(cluster.KeyFiles{CA: in("ca.pem"), Cert: in("jm1.pem"), Key: in("jm1-key.pem"), Secret: in("secret")})
	if err != nil {
		t.Fatal(err)
	}
	c := newRig(t, node.Options{})
	c.keys = keys
	c.start()
	stop, at, err := daemon.ServeAPI("127.0.0.1:0", keys, c.api)
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	for _, tt := range []struct {
		name string
		args []string
		want string
	}{
		{"with both", []string{"--tls-ca", in("ca.pem"), "--secret-file", in("secret")}, ""},
		{"without the secret", []string{"--tls-ca", in("ca.pem")}, "the cluster secret with --secret-file"},
		{"without TLS", []string{"--secret-file", in("secret")}, "--tls-ca"},
	} {
		_, _, err := weir(t, append([]string{"list", "--job-manager", strings.TrimPrefix(at, "https://")}, tt.args...)...)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
	t.Setenv("WEIR_JOB_MANAGER", at)
	t.Setenv("WEIR_TLS_CA", in("ca.pem"))
	t.Setenv("WEIR_SECRET_FILE", in("secret"))
	if _, _, err := weir(t, "list"); err != nil {
		t.Errorf("by variables: %v", err)
	}
}

func TestDevReadsSecretFileVariable(t *testing.T) {
	t.Setenv("WEIR_SECRET_FILE", filepath.Join(t.TempDir(), "missing-secret"))
	t.Setenv("WEIR_TLS_CA", "meant-for-clients.pem")
	expectOutput(t, "!dev --until-done --listen= --kafka 127.0.0.1:0 --dir "+t.TempDir(), "missing-secret")
}

func TestSignersRefuseAnUnsignedDAG(t *testing.T) {
	t.Chdir(t.TempDir())
	signer, _, err := weir(t, "key", "new", "key")
	rig.Check(t, err)
	startGuarded(t, node.Options{Signers: []string{strings.TrimSpace(signer)}}).export()
	rig.WriteFile(t, "d.yaml", yamlDAG("d"))
	expectOutput(t, "!dag submit d.yaml", "is not signed")
	expectOutput(t, "dag submit d.yaml --sign key")
}
