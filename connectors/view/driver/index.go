package driver

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake"
)

// filesAtOnce bounds the small files that one step reads or writes concurrently.
const filesAtOnce = 32

// A dataFile is a live file of a log.
type dataFile struct {
	add     *deltalake.AddFile
	rows    int64
	ids     idList
	deleted deltalake.RowBitmap
	live    int64
}

// A fileIndex finds the file and the row of an id. It takes at most two bytes and a bit for each stored row.
type fileIndex struct {
	files  map[string]*dataFile // by path
	blocks map[int64][]placedRun
}

// A placedRun is a run with its place in a file.
type placedRun struct {
	*run
	file  *dataFile
	first int64
}

// index returns the files of the log's newest version.
func (l *log) index(ctx context.Context) (*fileIndex, error) {
	if l.files != nil {
		return l.files, nil
	}
	x := &fileIndex{files: map[string]*dataFile{}, blocks: map[int64][]placedRun{}}
	if _, err := x.load(ctx, l.table, l.snap.Files()); err != nil {
		return nil, err
	}
	l.files = x
	return x, nil
}

// load adds files with their ids and deletion vectors.
func (x *fileIndex) load(ctx context.Context, table *deltalake.Table, adds []*deltalake.AddFile) ([]*dataFile, error) {
	files := make([]*dataFile, len(adds))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(filesAtOnce)
	for i, a := range adds {
		g.Go(func() error {
			ids, err := loadIDs(ctx, table.Store(), idsRef(a))
			if err != nil {
				return err
			}
			f := newDataFile(a, ids)
			f.deleted, err = table.ReadVector(ctx, a)
			f.live -= f.deleted.Count()
			files[i] = f
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	for _, f := range files {
		x.add(f)
	}
	return files, nil
}

func newDataFile(a *deltalake.AddFile, ids idList) *dataFile {
	rows, _ := a.NumRecords() // the sink's files have statistics
	return &dataFile{add: a, rows: rows, live: rows, ids: ids}
}

func (x *fileIndex) add(f *dataFile) {
	x.files[f.add.Path] = f
	first := int64(0)
	for i := range f.ids {
		r := &f.ids[i]
		x.blocks[r.block] = append(x.blocks[r.block], placedRun{r, f, first})
		first += int64(r.n)
	}
}

func (x *fileIndex) remove(f *dataFile) {
	delete(x.files, f.add.Path)
	for _, r := range f.ids {
		x.blocks[r.block] = slices.DeleteFunc(x.blocks[r.block], func(p placedRun) bool { return p.file == f })
		if len(x.blocks[r.block]) == 0 {
			delete(x.blocks, r.block)
		}
	}
}

// delete marks rows as deleted, and adds their files to touched.
func (x *fileIndex) delete(ids idList, touched map[*dataFile]bool) error {
	for _, r := range ids {
		runs := x.blocks[r.block]
		var last *dataFile
		for i := range r.n {
			f, row := find(runs, r.slot(i))
			if f == nil || f.deleted.Has(row) {
				return stop("the job retracts a row that the table does not have (slot %d of block %x): %s", r.slot(i), r.block, rebuild)
			}
			f.deleted.Add(row)
			if f.live--; f != last {
				touched[f], last = true, f
			}
		}
	}
	return nil
}

// find returns the place of a slot among the runs of its block, of which each partition has one.
func find(runs []placedRun, slot uint16) (*dataFile, int64) {
	for _, p := range runs {
		if at, ok := p.find(slot); ok {
			return p.file, p.first + int64(at)
		}
	}
	return nil, 0
}
