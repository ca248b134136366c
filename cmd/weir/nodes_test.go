package main

import (
	"regexp"
	"testing"

	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/node"
)

// Task managers are listed with their address and load, where these are known.
func TestNodesLoad(t *testing.T) {
	t.Parallel()
	c := startRig(t, node.Options{})
	c.Jobs.SetNodes([]job.Node{{Name: "a", Address: "a:6121", Load: 1.5}, {Name: "b", Address: "b:6121"}, {Name: "c"}})
	want := regexp.MustCompile(`ADDRESS +LOAD\n.*\na .* a:6121 +1.50\nb .* b:6121 +0.00\nc .* - +-\n`)
	if out, _, err := c.weir("nodes"); err != nil || !want.MatchString(out) {
		t.Errorf("got %s, %v; want %s", out, err, want)
	}
}
