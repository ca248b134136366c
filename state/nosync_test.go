package state

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/internal/thin"
)

// syncNoter notes how long its one file was at each sync.
type syncNoter struct {
	vfs.FS
	file notedFile
}

type notedFile struct {
	vfs.File
	length int
	synced []int
}

func (fs *syncNoter) Create(name string, c vfs.DiskWriteCategory) (_ vfs.File, err error) {
	fs.file.File, err = fs.FS.Create(name, c)
	return &fs.file, err
}

func (f *notedFile) Write(p []byte) (int, error) {
	f.length += len(p)
	return len(p), nil
}

func (f *notedFile) SyncData() error {
	f.synced = append(f.synced, f.length)
	return nil
}

// Files go to the disk step by step, but for tiny ones, and large ones that a checkpoint waits for.
func TestFilesGoSteadily(t *testing.T) {
	const large = 2*thin.Step + leastSynced
	for name, tt := range map[string]struct {
		category vfs.DiskWriteCategory
		atEase   bool
		size     int
		want     []int
	}{
		"tiny":            {vfs.WriteCategoryUnspecified, true, leastSynced - 1, nil},
		"small":           {vfs.WriteCategoryUnspecified, false, leastSynced, []int{leastSynced}},
		"large":           {vfs.WriteCategoryUnspecified, false, large, nil},
		"large, at ease":  {vfs.WriteCategoryUnspecified, true, large, []int{thin.Step, 2 * thin.Step, large}},
		"of a compaction": {"pebble-compaction", false, large, []int{thin.Step, 2 * thin.Step, large}},
	} {
		disk := &syncNoter{FS: vfs.NewMem()}
		f, err := lazyFS{disk, func() bool { return tt.atEase }}.Create("a", tt.category)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.Write(make([]byte, tt.size)); err != nil || f.SyncData() != nil || f.Close() != nil {
			t.Fatal(name, err)
		}
		if !slices.Equal(disk.file.synced, tt.want) {
			t.Errorf("%s: synced at %v, want %v", name, disk.file.synced, tt.want)
		}
	}
}
