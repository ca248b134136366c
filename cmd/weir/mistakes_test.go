package main

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	members "github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/cmd/weir/cli/clitest"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/starter"
	"github.com/weirstream/weir/test/rig"
)

// The commonest mistakes have the messages in testdata/mistakes. Blank lines separate its cases, which share a cluster.
// These lines are input, and all others but comments are output:
//
//	edit FILE |OLD|NEW|   replaces the first OLD in a file, or creates the file if OLD is empty
//	$ weir ARGUMENTS      runs a command, and prints its error or "ok"
//	warnings ARGUMENTS    runs a weir command that succeeds, and prints its standard error
//	failure JOB           waits until a job has failed, and prints why
func TestMistakes(t *testing.T) {
	r := newKafkaRig(t)
	r.keys = must(members.LoadKeys(members.KeyFiles{Secret: r.write("secret", clusterSecret)}))
	r.start()
	r.export()
	r.produce(`{"id":42,"amount":7,"items":0}`)
	lake, closed := r.path("data/lake"), rig.FreeAddress(t)
	t.Setenv("WEIR_LAKE", lake)
	path := must(filepath.Abs("testdata/mistakes"))
	var got []string
	for i, block := range strings.Split(string(must(os.ReadFile(path))), "\n\n") {
		dir := r.path(fmt.Sprint(i, "/shop"))
		must(starter.Create(dir))
		t.Chdir(dir)
		for line := range strings.SplitSeq(block, "\n") {
			switch verb, rest, _ := strings.Cut(line, " "); verb {
			case "#":
				got = append(got, line)
			case "edit":
				r.makeMistake(rest)
				got = append(got, line)
			case "$":
				args := strings.Fields(strings.ReplaceAll(rest, "$CLOSED", closed))
				got = append(got, line, r.complaint(args[1:]))
			case "warnings":
				_, said, err := r.weir(strings.Fields(rest)...)
				r.must(err)
				got = append(got, line, cmp.Or(strings.TrimSpace(said), "none"))
			case "failure":
				r.eventually(line, func() bool { return must(r.Jobs.Job(rest)).Phase == fsm.Failed })
				got = append(got, line, must(r.Jobs.Job(rest)).Reason)
			}
		}
		got = append(got, "")
	}
	stable := strings.NewReplacer(lake, "$LAKE", closed, "$CLOSED", r.broker.Addr, "$KAFKA")
	clitest.Golden(t, path, stable.Replace(strings.Join(got, "\n")), *rewrite,
		"go test ./cmd/weir -run TestMistakes -rewrite")
}

func (r *cliRig) makeMistake(edit string) {
	parts := strings.Split(strings.NewReplacer(`\n`, "\n", `\t`, "\t").Replace(edit), "|")
	file, old, text := strings.TrimSpace(parts[0]), parts[1], ""
	if old != "" {
		text = string(must(os.ReadFile(file)))
	}
	if !strings.Contains(text, old) {
		r.Fatalf("%s does not contain %q", file, old)
	}
	r.must(os.WriteFile(file, []byte(strings.Replace(text, old, parts[2], 1)), 0o600))
}

// complaint returns how a command explains its failure, or "ok".
func (r *cliRig) complaint(args []string) string {
	out, said, err := r.weir(args...)
	switch {
	case err == nil:
		return "ok"
	case errors.As(err, new(cli.ExitError)):
		return strings.TrimSpace(out + said)
	}
	return err.Error()
}
