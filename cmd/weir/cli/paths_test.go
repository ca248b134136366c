package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// A URL is refused for a local folder, from the command line and from a variable, and is still taken for the lake.
func TestRefuseURLs(t *testing.T) {
	run := func(args ...string) error {
		root, sub := &cobra.Command{Use: "weir"}, &cobra.Command{Use: "dev", RunE: func(*cobra.Command, []string) error { return nil }}
		sub.Flags().String("dir", "", "")
		sub.Flags().String("lake", "", "")
		ByFile(sub)
		root.AddCommand(sub)
		RefuseURLs(root)
		root.SetOut(io.Discard)
		root.SetErr(io.Discard)
		root.SetArgs(append([]string{"dev"}, args...))
		return root.Execute()
	}
	if err := run("--lake", "gs://shop/lake", "--dir", "data/a://b"); err != nil {
		t.Error(err)
	}
	byFlag := run("--dir", "gs://shop/data")
	t.Setenv(Variable("dir"), "gs://shop/data")
	for _, err := range []error{byFlag, run()} {
		if err == nil || !strings.Contains(err.Error(), "a local path is expected") {
			t.Errorf("got %v", err)
		}
	}
}

// A table's options may hold secrets, which are not shown.
func TestPlain(t *testing.T) {
	if got := WithoutOptions("gs://b/t?credentials_json=hush"); got != "gs://b/t" {
		t.Errorf("WithoutOptions = %s", got)
	}
}
