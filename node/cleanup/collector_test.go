package cleanup

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/taskmanager/pack"
	"github.com/weirstream/weir/taskmanager/process"
)

// namedPacks is a job manager whose log and journals name some packs.
type namedPacks struct {
	unusedJobs
	logged, journaled string
	err               error // of reading the journals
}

func (n namedPacks) NamedPacks(context.Context) (map[string]bool, error) {
	return map[string]bool{n.logged: true}, nil
}

func (n namedPacks) StoredPacks(context.Context) (map[string]bool, error) {
	return map[string]bool{n.journaled: true}, n.err
}

type emptyHistory struct{ History }

func (emptyHistory) LogFolders(context.Context) (map[string]bool, error) { return nil, nil }

// packOf makes a static pack of a text.
func packOf(t *testing.T, code string) (file, sum string) {
	t.Helper()
	exe := filepath.Join(t.TempDir(), "job")
	if err := errors.Join(os.WriteFile(exe, []byte(code), 0o600), pack.Wrap(exe+pack.Suffix, "shop", exe)); err != nil {
		t.Fatal(err)
	}
	m, err := pack.Open(exe + pack.Suffix)
	if err != nil {
		t.Fatal(err)
	}
	return exe + pack.Suffix, m.Sum
}

// Shared files that nothing names are deleted, but not while they are young, while a submission is in progress, while
// their uses are unknown, or by a deposed leader.
func TestCollectShared(t *testing.T) {
	ctx, store := t.Context(), leaderStore()
	share := func(code string) (sum string) {
		file, sum := packOf(t, code)
		text, err := os.ReadFile(file)
		must(t, err)
		must(t, objstore.PutBytes(ctx, store, packs.Folder+sum+pack.Suffix, text))
		return sum
	}
	jobs, scheduled, unused := namedPacks{logged: share("a"), journaled: share("b")}, share("c"), share("d")
	for _, key := range []string{packs.WeirsFolder + unused, process.TaskFiles + "used", process.TaskFiles + "unused"} {
		must(t, objstore.PutBytes(ctx, store, key, nil))
	}
	dags := book.New()
	dags.Look(func(s *book.State) {
		task := schedule.Task{Name: "t", Job: &schedule.Job{Pack: "/packs/" + scheduled + pack.Suffix}}
		dag := &schedule.DAG{Name: "d", Tasks: []schedule.Task{task}, Files: map[string]string{"a.sql": "used"}}
		s.Definitions = map[string]*schedule.DAG{"hash": dag}
	})
	dir := t.TempDir()
	c := &Collector{
		Jobs: jobs, DAGs: dags, History: emptyHistory{}, Store: store,
		Packs:          &packs.Library{Loader: &packs.Loader{Dir: dir, Code: pack.Loader{Dir: dir}}, Store: store},
		OtherSchedules: func(context.Context) ([]*book.Book, error) { return nil, nil },
	}
	collect := func(before time.Time, wantErr error) (left []string) {
		t.Helper()
		if err := c.collectShared(ctx, before); !errors.Is(err, wantErr) {
			t.Fatalf("got %v, want %v", err, wantErr)
		}
		for info, err := range objstore.All(ctx, store, "", "") {
			must(t, err)
			left = append(left, info.Key)
		}
		return left
	}
	const all = 7
	later, failure := time.Now().Add(time.Hour), errors.New("failure")
	if left := collect(time.Now().Add(-time.Hour), nil); len(left) != all {
		t.Errorf("young files were deleted: %v are left", left)
	}
	release := c.Packs.BlockCleanup()
	if left := collect(later, nil); len(left) != all {
		t.Errorf("files were deleted during a submission: %v are left", left)
	}
	release()
	c.Jobs = namedPacks{err: failure}
	if left := collect(later, failure); len(left) != all {
		t.Errorf("files were deleted although the journals could not be read: %v are left", left)
	}
	c.Jobs, c.Store.Leads = jobs, func() error { return failure }
	if left := collect(later, failure); len(left) != all {
		t.Errorf("a deposed leader has deleted files: %v are left", left)
	}
	c.Store = store
	want := []string{process.TaskFiles + "used"}
	for _, sum := range []string{jobs.logged, jobs.journaled, scheduled} {
		want = append(want, packs.Folder+sum+pack.Suffix)
	}
	slices.Sort(want)
	if left := collect(later, nil); !slices.Equal(left, want) {
		t.Errorf("%v are left, want %v", left, want)
	}
}

func (namedPacks) Jobs() []jobmanager.Info { return nil }

// A process that never runs for an hour, as weir dev often does, still empties the trash.
func TestTrashIsEmptiedAtTheFirstTick(t *testing.T) {
	lake, dir := t.TempDir(), t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		must(t, os.CopyFS(lake, fstest.MapFS{"shop/orders/_delta_log/00000000000000000000.json": {Data: []byte("{}")}}))
		cat, err := catalog.Open(t.Context(), lake, clock.Wall())
		must(t, err)
		must(t, cat.Drop(t.Context(), "shop", "orders", true))
		inTrash := func() bool {
			files, err := filepath.Glob(filepath.Join(lake, "_trash/*/_delta_log/*.json"))
			must(t, err)
			return len(files) > 0
		}
		if !inTrash() {
			t.Fatal("the dropped table is not in the trash")
		}
		store := leaderStore()
		c := &Collector{
			Jobs: namedPacks{}, DAGs: book.New(), Store: store, Anchors: Anchors{Store: store},
			Packs: &packs.Library{Loader: &packs.Loader{Dir: dir, Code: pack.Loader{Dir: dir}}, Store: store},
			Log:   slog.New(slog.NewTextHandler(t.Output(), nil)), Lake: lake, KeepDropped: time.Minute,
		}
		defer c.Start()()
		must(t, clock.Sleep(t.Context(), clock.Wall(), packs.PruneEvery+time.Minute))
		if inTrash() {
			t.Error("the dropped table is still in the trash")
		}
	})
}

// unusedJobs supplies the methods that a test does not call. A field named Jobs would hide the method Jobs.
type unusedJobs = Jobs
