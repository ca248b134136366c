package main

import (
	"net/http/httptest"
	"regexp"
	"testing"

	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/node"
)

// unguarded starts a cluster of one process that asks nobody who he is, and lets commands go there.
func unguarded(t *testing.T) (*node.Cluster, *httptest.Server) {
	t.Helper()
	c, err := node.Start(t.Context(), node.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(apiOf(c, nil, t.TempDir(), nil))
	t.Cleanup(func() { s.Close(); c.Close() })
	t.Setenv("WEIR_JOB_MANAGER", s.URL)
	return c, s
}

// Task managers are listed with their address and load, where these are known.
func TestNodesLoad(t *testing.T) {
	c, _ := unguarded(t)
	c.Jobs.SetNodes([]job.Node{{Name: "a", Address: "a:6121", Load: 1.5}, {Name: "b", Address: "b:6121"}, {Name: "c"}})
	want := regexp.MustCompile(`ADDRESS +LOAD\n.*\na .* a:6121 +1.50\nb .* b:6121 +0.00\nc .* - +-\n`)
	if out, _, err := weir(t, "nodes"); err != nil || !want.MatchString(out) {
		t.Errorf("got %s, %v; want %s", out, err, want)
	}
}
