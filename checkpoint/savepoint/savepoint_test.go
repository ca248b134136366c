package savepoint

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
)

// contents are the state files of the test's checkpoints, in the order of the manifest.
var contents = []string{"older file", "newer file", "older file"}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// publish writes a checkpoint whose files lie in the objects of two epochs, between bytes that are superseded.
func publish(t *testing.T, store objstore.Store, epoch dataflow.Epoch) *checkpoint.Source {
	t.Helper()
	o := checkpoint.Objects{Store: store}
	m := &checkpoint.Manifest{Version: 1, Pipeline: "my shop", Epoch: epoch, Kind: checkpoint.Savepoint}
	for i, text := range contents {
		key := checkpoint.DataKey(m.Pipeline, epoch-1+dataflow.Epoch(i%2), 1, "w")
		must(t, objstore.PutBytes(t.Context(), store, key, []byte("superseded"+text+"superseded")))
		sum := crc32.Checksum([]byte(text), crc32.MakeTable(crc32.Castagnoli))
		m.Parts = append(m.Parts, dataflow.Part{Files: []dataflow.FileRef{{Object: key, Offset: 10, Length: int64(len(text)), CRC32C: sum}}})
	}
	ref, err := o.Publish(t.Context(), m)
	must(t, err)
	must(t, errors.Join(o.Mark(t.Context(), m.Pipeline, ref), o.MarkFinished(t.Context(), m.Pipeline, ref)))
	return &checkpoint.Source{Objects: o, Manifest: m, Committed: true}
}

// restore copies in the checkpoint at a location, as a job manager does, and compares its files.
func restore(t *testing.T, location string) error {
	t.Helper()
	from, err := Open(t.Context(), nil, nil, location)
	if err != nil {
		return err
	}
	defer from.Objects.Store.Close()
	return compare(t, from)
}

func compare(t *testing.T, from *checkpoint.Source) error {
	t.Helper()
	to := objstore.NewMem(nil)
	m, err := from.CopyFiles(t.Context(), checkpoint.Objects{Store: to}, "imports/1")
	if err != nil {
		return err
	}
	for i, want := range contents {
		f := m.Parts[i].Files[0]
		if got, err := objstore.ReadRange(t.Context(), to, f.Object, f.Offset, f.Length); err != nil || string(got) != want {
			t.Errorf("file %d is %q, %v; want %q", i, got, err, want)
		}
	}
	if !from.Committed {
		t.Error("the output is not known to be committed")
	}
	return nil
}

func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	must(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		all[path] = string(b)
		return err
	}))
	return all
}

// A folder and an epoch of another store restore under each of their names, and are not changed by that.
func TestOpen(t *testing.T) {
	dir := t.TempDir()
	store, err := objstore.OpenFolder(filepath.Join(dir, "store"), objstore.FolderOptions{NoSync: true})
	must(t, err)
	defer store.Close()
	must(t, Write(t.Context(), nil, publish(t, store, 7), "file://"+dir+"/first?sync=off"))
	must(t, os.Rename(dir+"/first", dir+"/moved"))
	must(t, os.WriteFile(dir+"/store/.weir-tmp/unfinished", nil, 0o644))
	epoch := dir + "/store/" + checkpoint.EpochDir("my shop", 7)
	before := filesOf(t, dir)
	for _, at := range []string{dir + "/moved", epoch} {
		for _, location := range []string{at, at + "/", at + "/manifest.json", "file://" + strings.ReplaceAll(at, " ", "%20")} {
			if err := restore(t, location); err != nil {
				t.Errorf("%s: %v", location, err)
			}
		}
	}
	if err := restore(t, dir+"/absent"); !errors.Is(err, objstore.ErrNotFound) {
		t.Errorf("a folder that does not exist: %v", err)
	}
	if _, err := os.Stat(dir + "/absent"); err == nil || !maps.Equal(before, filesOf(t, dir)) {
		t.Error("reading has changed the source")
	}
	for path, text := range filesOf(t, dir+"/moved") {
		if strings.Contains(text, "superseded") {
			t.Errorf("%s holds bytes that the manifest does not list", path)
		}
	}
	must(t, os.RemoveAll(dir+"/store"))
	must(t, restore(t, dir+"/moved"))
}

func TestDamageIsRefused(t *testing.T) {
	rewrite := func(f func([]byte) []byte) func(string) error {
		return func(path string) error {
			b, err := os.ReadFile(path)
			return errors.Join(err, os.WriteFile(path, f(b), 0o644))
		}
	}
	for _, tt := range []struct {
		file   string
		damage func(path string) error
		want   string
	}{
		{"state-000001.data", rewrite(bytes.ToUpper), "checksum"},
		{"state-000001.data", rewrite(func(b []byte) []byte { return b[:3] }), "shorter than 10 bytes"},
		{"state-000000.data", os.Remove, "state-000000.data of epoch 7 is corrupt: it is missing"},
		{"manifest.json", rewrite(func(b []byte) []byte { return append(b, ' ') }), "its hash is"},
		{"manifest.json", os.Remove, "the copy did not finish"},
		{"savepoint.json", os.Remove, "there is no savepoint"},
		{"savepoint.json", rewrite(func([]byte) []byte { return []byte(`{"version":2}`) }), "use a newer weir"},
	} {
		dir := t.TempDir()
		must(t, Write(t.Context(), nil, publish(t, objstore.NewMem(nil), 7), "file://"+dir+"?sync=off"))
		must(t, tt.damage(filepath.Join(dir, tt.file)))
		if err := restore(t, dir); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("with a damaged %s: %v, want %q", tt.file, err, tt.want)
		}
	}
}

func TestTargetMustBeEmpty(t *testing.T) {
	store, dir := objstore.NewMem(nil), t.TempDir()
	taken, other := "file://"+dir+"/taken?sync=off", dir+"/other"
	must(t, CheckTarget(t.Context(), nil, taken))
	must(t, Write(t.Context(), nil, publish(t, store, 7), taken))
	must(t, errors.Join(os.Mkdir(other, 0o755), os.WriteFile(other+"/notes.txt", nil, 0o644)))
	before, next := filesOf(t, dir), publish(t, store, 9)
	for _, target := range []string{taken, other} {
		for _, err := range []error{CheckTarget(t.Context(), nil, target), Write(t.Context(), nil, next, target)} {
			if !errors.Is(err, checkpoint.ErrNotEmpty) {
				t.Errorf("%s: %v, want it refused as not empty", target, err)
			}
		}
	}
	if !maps.Equal(before, filesOf(t, dir)) {
		t.Error("a target that was refused has changed")
	}
}

// Wherever a copy is interrupted, the folder is either refused or whole, and repeating the copy completes it.
func TestInterruptedCopy(t *testing.T) {
	for seed := range testenv.Seeds(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		from, folder := publish(t, objstore.NewMem(nil), 7), objstore.NewMem(nil)
		odds := map[objstore.Fault]float64{objstore.LostBefore: 0.05, objstore.LostAfter: 0.05, objstore.Throttle: 0.05}
		failing := objstore.NewFaulty(folder, objstore.FaultyOptions{Rand: random, Odds: odds})
		failing.DownFrom(1 + random.Int64N(8))
		from.Committed = false
		first := from.WriteFolder(t.Context(), checkpoint.Objects{Store: failing})
		to := checkpoint.Objects{Store: folder}
		if half, err := to.ReadFolder(t.Context()); err == nil {
			if half.Committed {
				t.Errorf("seed %d: the folder claims output that is not committed", seed)
			}
			half.Committed = true
			must(t, compare(t, half))
		} else if first == nil {
			t.Errorf("seed %d: the copy succeeded, but the folder is refused: %v", seed, err)
		}
		from.Committed = true
		must(t, from.WriteFolder(t.Context(), to))
		whole, err := to.ReadFolder(t.Context())
		must(t, err)
		must(t, compare(t, whole))
	}
}
