package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/node"
)

// A renewal or rotation that makes no sense is refused, and creates no authority.
func TestCARefuses(t *testing.T) {
	dir, none := t.TempDir(), filepath.Join(t.TempDir(), "none")
	if _, _, err := weir(t, "ca", "--dir", dir, "a"); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ dir, args, want string }{
		{dir, "a", "use --renew"},
		{dir, "--renew", "an argument is missing"},
		{dir, "--renew b", "no certificate of b"},
		{dir, "--rotate-secret drop", "the next one in " + dir + " is add"},
		{dir, "--rotate-ca finish", "want add, switch or drop"},
		{dir, "--rotate-ca add a", "leave out the names"},
		{none, "--renew a", "must be the folder that weir ca made"},
		{none, "--rotate-ca add", "must be the folder that weir ca made"},
		{none, "--rotate-secret add", "must have the cluster's secret"},
	} {
		if _, _, err := weir(t, append([]string{"ca", "--dir", tt.dir}, strings.Fields(tt.args)...)...); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.args, err, tt.want)
		}
	}
	if _, err := os.Stat(none); err == nil {
		t.Error("a folder was made")
	}
}

// A cluster of one process follows its secret file, and its metrics and weir nodes keys report a damaged certificate.
func TestKeysOfOneProcess(t *testing.T) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	run := func(args ...string) string {
		t.Helper()
		out, _, err := weir(t, args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	run("ca", "--dir", dir, "a")
	keys, err := cluster.LoadKeys(cluster.KeyFiles{CA: in("ca.pem"), Cert: in("a.pem"), Key: in("a-key.pem"), Secret: in("secret")})
	if err != nil {
		t.Fatal(err)
	}
	old := keys.Secret()
	c := newRig(t, node.Options{Secret: old, ClusterSecrets: keys.Secrets})
	c.keys = keys
	c.start()
	t.Setenv("WEIR_JOB_MANAGER", c.url)
	t.Setenv("WEIR_SECRET_FILE", in("secret"))
	for _, step := range []string{"add", "switch", "drop"} {
		run("ca", "--dir", dir, "--rotate-secret", step)
		if out := run("nodes", "keys", "--wait", "0s"); strings.Contains(out, keys.Secret()) || strings.Contains(out, ",") != (step != "drop") {
			t.Errorf("after %s: %s", step, out)
		}
		if got := ask(c.api, "GET", "/me", old).Code; (got == 200) != (step != "drop") {
			t.Errorf("after %s the old secret gets %d", step, got)
		}
	}
	if err := os.Truncate(in("a.pem"), 100); err != nil {
		t.Fatal(err)
	}
	if out, _, err := weir(t, "nodes", "keys", "--wait", "0s"); err == nil || !strings.Contains(out, "ends within a PEM block") {
		t.Errorf("with half a certificate: %s, %v", out, err)
	}
	want := regexp.MustCompile(`(?s)weir_node_ca_expiry_seconds\{node="node-1",role="job manager"\} \d.*weir_node_certificate_expiry_seconds\{[^}]*\} \d.*weir_node_key_reload_failed\{[^}]*\} 1\n`)
	if got := ask(c.api, "GET", "/metrics", keys.Secret()).Body.String(); !want.MatchString(got) {
		t.Errorf("the metrics are %s", got)
	}
}
