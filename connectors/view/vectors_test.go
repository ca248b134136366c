package view_test

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

// setVectors restarts the job with a value of the property, as an upgrade does.
func (u *load) setVectors(value string) {
	u.redeclare(func(d *view.Declaration) { d.Properties = map[string]string{"delta.enableDeletionVectors": value} })
	check(u.t, u.start())
}

// wantVectors checks the rows, and whether the protocol and the files have deletion vectors.
func (u *load) wantVectors(want bool) {
	u.t.Helper()
	u.has(u.rows...)
	s, marked := u.newest(), false
	for a := range s.AllFiles() {
		marked = marked || a.DeletionVector != nil
	}
	if p := s.Protocol(); marked != want || (p.MinReaderVersion > 1) != want || !p.IsView() {
		u.t.Fatalf("files have vectors: %t, want %t; the features are %v", marked, want, p.Features())
	}
}

func TestTurningVectorsOffRemovesThem(t *testing.T) {
	for name, after := range map[string]func(u *load){
		"without input": func(u *load) { u.checkpoint() },
		"with input":    func(u *load) { u.change(5) },
		"at the end of the input": func(u *load) {
			u.source.Ended = true
			u.checkpoint()
		},
		"after a kill before the compaction": func(u *load) {
			u.complete = u.prepare()
			_, err := u.committer.Commit(u.t.Context(), u.complete.epoch, u.complete.handles)
			check(u.t, err)
			check(u.t, u.start())
			u.wantVectors(true)
			u.checkpoint()
		},
	} {
		t.Run(name, func(t *testing.T) {
			u := newLake(t).load(byKey, 1500)
			u.change(5)
			u.wantVectors(true)
			u.setVectors("false")
			after(u)
			u.idle(time.Minute)
			u.wantVectors(false)
		})
	}
}

func TestVectorsCanBeTurnedOnAgain(t *testing.T) {
	u := newLake(t).load(byKey, 1500)
	for _, on := range []bool{true, false, false, true} {
		u.setVectors(fmt.Sprint(on))
		u.change(5)
		u.idle(time.Minute)
		u.wantVectors(on)
	}
}

const readWithPandas = `
import os, sys
from deltalake import DeltaTable
for row in DeltaTable(sys.argv[1]).to_pandas().sort_values("k").itertuples():
    print(row.k, row.v)
sys.stdout.flush()
os._exit(0)
`

// The Delta checkpoints before and after the change have actions with deletion vectors.
func TestPandasReadsAViewThatHadVectors(t *testing.T) {
	testenv.Part(t, "readers")
	l, dir := newLake(t), t.TempDir()
	l.store = deltalake.NewFolderStore(dir)
	u := l.load(byKey, 1500)
	read := func(commits int) string {
		for range commits {
			u.change(25)
		}
		u.idle(time.Minute)
		out, err := exec.CommandContext(t.Context(), testenv.Python(t), "-c", readWithPandas, dir).Output()
		if failed, ok := errors.AsType[*exec.ExitError](err); ok {
			return string(failed.Stderr)
		}
		check(t, err)
		return string(out)
	}
	if got := read(35); !strings.Contains(got, "deletionVectors") {
		t.Errorf("with deletion vectors, to_pandas gives %.500s", got)
	}
	u.setVectors("false")
	u.checkpoint()
	for _, commits := range []int{0, 35} {
		got := read(commits)
		var want strings.Builder
		for _, r := range u.rows {
			fmt.Fprintln(&want, r.K, r.V)
		}
		if got != want.String() {
			t.Errorf("after %d commits without deletion vectors, to_pandas gives %.500s", commits, got)
		}
	}
}
