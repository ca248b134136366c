package state

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/thin"
)

// syncNoter counts the syncs of its one file.
type syncNoter struct {
	vfs.FS
	file notedFile
}

type notedFile struct {
	vfs.File
	syncs int
}

func (fs *syncNoter) Create(name string, c vfs.DiskWriteCategory) (_ vfs.File, err error) {
	fs.file.File, err = fs.FS.Create(name, c)
	return &fs.file, err
}

func (f *notedFile) SyncData() error {
	f.syncs++
	return nil
}

// Files go to the disk step by step, but for tiny ones, and large ones that a checkpoint waits for.
func TestFilesGoSteadily(t *testing.T) {
	const large = 2*thin.Step + leastSynced
	for name, tt := range map[string]struct {
		category vfs.DiskWriteCategory
		atEase   bool
		size     int
		syncs    int
	}{
		"tiny":            {vfs.WriteCategoryUnspecified, true, leastSynced - 1, 0},
		"small":           {vfs.WriteCategoryUnspecified, false, leastSynced, 1},
		"large":           {vfs.WriteCategoryUnspecified, false, large, 0},
		"large, at ease":  {vfs.WriteCategoryUnspecified, true, large, 3},
		"of a compaction": {"pebble-compaction", false, large, 3},
	} {
		disk := &syncNoter{FS: vfs.NewMem()}
		f, err := lazyFS{disk, func() bool { return tt.atEase }}.Create("a", tt.category)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Write(make([]byte, tt.size)); err != nil || f.SyncData() != nil || f.Close() != nil {
			t.Fatal(name, err)
		}
		if disk.file.syncs != tt.syncs {
			t.Errorf("%s: %d syncs, want %d", name, disk.file.syncs, tt.syncs)
		}
	}
}
