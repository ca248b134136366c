package main

import (
	"encoding/json"
	"flag"
	"testing"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli/clitest"
)

var rewrite = flag.Bool("rewrite", false, "rewrite testdata/commands.json")

// testdata/commands.json holds the help of this program. The tests of cmd/weir, which does not link DuckDB, check it
// with the help of all other commands and put it into the command reference.
func TestReference(t *testing.T) {
	text, err := json.MarshalIndent([]*clitest.Command{clitest.Describe("weir sql", command()), clitest.Describe("weir bench tpch", tpchCommand()),
		clitest.Describe("weir verify", verifyCommand())}, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	clitest.Golden(t, "testdata/commands.json", string(text)+"\n", *rewrite,
		"go test ./cmd/weir-sql -run Reference -rewrite && go test ./cmd/weir -run Reference -rewrite")
}

func TestVocabulary(t *testing.T) {
	for path, cmd := range map[string]*cobra.Command{"weir sql": command(), "weir bench tpch": tpchCommand(), "weir verify": verifyCommand()} {
		for _, misfit := range clitest.Misfits(path, cmd, clitest.Exceptions{}) {
			t.Error(misfit)
		}
	}
}
