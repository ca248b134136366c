package web

import (
	"bytes"
	"os/exec"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// The scripts of the page run in Node, against testdata/page.js, which plays browser, cluster and user.
func TestPage(t *testing.T) {
	node := testenv.Program(t, "node")
	cmd := exec.CommandContext(t.Context(), node, "testdata/page.js")
	cmd.Stdin = bytes.NewReader(page)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
