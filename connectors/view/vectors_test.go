package view_test

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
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
	testenv.QuickPart(t, "tables")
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

// inlineVectors rewrites the newest commit of a view in a folder as earlier releases wrote it.
func (u *load) inlineVectors(dir string) {
	const z85 = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ.-:+=^!/*?&<>()[]{}@%$#"
	table := u.table()
	name := filepath.Join(dir, fmt.Sprintf("_delta_log/%020d.json", table.Latest().Version()))
	commit, err := os.ReadFile(name)
	check(u.t, err)
	for _, a := range table.Latest().Files() {
		v := a.DeletionVector
		if v == nil {
			continue
		}
		file, err := os.ReadFile(filepath.Join(dir, table.Objects(a)[1]))
		check(u.t, err)
		inline := deltalake.DeletionVector{StorageType: "i", SizeInBytes: v.SizeInBytes, Cardinality: v.Cardinality}
		for word := range slices.Chunk(file[*v.Offset+4:][:(v.SizeInBytes+3)/4*4], 4) {
			for place := uint32(85 * 85 * 85 * 85); place > 0; place /= 85 {
				inline.PathOrInlineDv += string(z85[binary.BigEndian.Uint32(word)/place%85])
			}
		}
		stored := regexp.MustCompile(`\{"storageType":"u","pathOrInlineDv":"[^"]*","offset":` + fmt.Sprint(*v.Offset) + `,[^}]*\}`)
		text, err := json.Marshal(inline)
		check(u.t, err)
		commit = stored.ReplaceAllLiteral(commit, text)
	}
	check(u.t, os.WriteFile(name, commit, 0o600))
}

// A view of an earlier release loses its inline vectors without new input, and keeps its data files.
func TestInlineVectorsMoveToFiles(t *testing.T) {
	l, dir := newLake(t), t.TempDir()
	l.store = deltalake.NewFolderStore(dir)
	u := l.load(byKey, 1500)
	files := func(wantStorage string) (paths []string) {
		t.Helper()
		u.has(u.rows...)
		storage := ""
		for _, a := range u.newest().Files() {
			if paths = append(paths, a.Path); a.DeletionVector != nil {
				storage += a.DeletionVector.StorageType
			}
		}
		if storage != wantStorage {
			t.Fatalf("the storage types are %q, want %q", storage, wantStorage)
		}
		return slices.Sorted(slices.Values(paths))
	}
	u.change(5)
	files("u")
	u.stop()
	u.inlineVectors(dir)
	before := files("i")
	check(t, u.start())
	u.checkpoint()
	u.idle(time.Minute)
	if after := files("u"); !slices.Equal(after, before) {
		t.Errorf("the files %v became %v", before, after)
	}
	u.change(5)
	u.has(u.rows...)
}
