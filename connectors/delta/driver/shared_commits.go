package driver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/jobsettings"
)

// With spec.UnorderedHook, the reader of the log passes the work of large commits to all subtasks:
//
//   - Of a commit that only adds files, it emits tasks in place of rows. A task names some files, which a TaskReader in
//     any subtask reads. Several readers share the row groups of a large file.
//   - It reads any other commit itself, because the rows that such a commit merely copies have to cancel out. It marks
//     the rows as Excluded, which here means that any subtask may process them.
//
// Deal sorts both out. Positions, watermarks and rounds stay with the one reader of the log. A task is never stored: no
// barrier passes within a commit, and the barrier behind a task waits for its rows.

const (
	maxTaskRows = 1 << 20 // so that a subtask that is slow gets fewer tasks of a huge commit
	keptDivisor = 8       // the first sharedRows/keptDivisor rows of a commit are not worth an exchange
)

// taskSchema is that of a row that holds a fileTask as JSON. No query can read a column with this name.
var taskSchema = column.NewSchema(column.Col("*file task", column.Of(column.KindBinary)))

// A fileTask is some data files of one commit, or some row groups of a single one.
type fileTask struct {
	Version     int64    // in whose schema the files are read
	Layout      [32]byte // of that version
	Columns     []string
	Files       []taskFile
	Part, Parts int // as in deltalake.FileReader.NextPart
}

// A taskFile is a file with the origin that the reader of the log would give its rows.
type taskFile struct {
	Add    deltalake.AddFile
	Split  string // "" if the rows need no origin
	Before int64
}

// layoutOf returns a hash of all that decides how a version reads a file, and of the table's id.
func layoutOf(s *deltalake.Snapshot) [32]byte {
	text, _ := json.Marshal(s.Metadata()) // it was read from JSON
	return sha256.Sum256(text)
}

func (r *reader) sharesCommits() bool {
	return r.env.Parallelism > 1 && r.cfg.most == weight{} && spec.HasHook(r.env, spec.UnorderedHook)
}

// deals reports whether any subtask may process the rows of a batch from a place on. All rows that are dealt must have
// the same types, because they may share a batch between processes.
func (r *reader) deals(b *deltalake.Batch, at place) bool {
	if !r.sharesCommits() || at.Initial || at.Row < r.sharedRows/keptDivisor {
		return false
	}
	r.dealt = cmp.Or(r.dealt, b.Schema)
	return r.dealt.Struct().Equal(b.Schema.Struct())
}

// sharesFiles reports whether the files that a commit adds become tasks. Origins need the exact number of their rows.
func (r *reader) sharesFiles(s *deltalake.Snapshot, files []*deltalake.AddFile) bool {
	uncounted := func(f *deltalake.AddFile) bool {
		_, known := f.NumRecords()
		return !known || f.DeletionVector != nil
	}
	missing := func(name string) bool { return s.Schema().Index(name) < 0 }
	return r.sharesCommits() && liveRows(files...) >= r.sharedRows && !slices.ContainsFunc(files, uncounted) &&
		!slices.ContainsFunc(r.cfg.columns, missing)
}

// putTasks queues the files that the commit at a place adds, as tasks of about the same size.
func (r *reader) putTasks(at place, s *deltalake.Snapshot, files []*deltalake.AddFile) error {
	size := max(1, min(liveRows(files...)/int64(r.env.Parallelism), maxTaskRows))
	task, origin, rows := fileTask{Version: s.Version(), Layout: layoutOf(s), Columns: r.columns(s)}, at, int64(0)
	for i, f := range files {
		file := taskFile{Add: *f, Before: origin.Row}
		file.Add.Stats, file.Add.Tags = "", nil
		if !spec.HasHook(r.env, spec.NoOriginsHook) {
			file.Split = r.splitAt(origin)
		}
		if at.Retract { // such a source counts the rows of the whole commit
			origin.Row += liveRows(f)
		} else {
			origin.File++
		}
		task.Files, rows = append(task.Files, file), rows+liveRows(f)
		if i+1 < len(files) && rows+liveRows(files[i+1])/2 <= size {
			continue
		}
		task.Parts = max(1, min(int((rows+size/2)/size), r.env.Parallelism))
		p := piece{share: -1, task: true, rows: r.newBatch(1), at: at}
		at.File = i + 1
		p.next = at
		*(*record.Row)(p.rows.Extend(1)) = task.row()
		p.rows.Head().Times[0] = f.ModificationTime * 1000
		if err := r.put(p); err != nil {
			return err
		}
		task.Files, rows = nil, 0
	}
	return nil
}

func (t *fileTask) row() record.Row {
	text, _ := json.Marshal(t) // numbers and strings cannot fail
	b := column.NewBatch(taskSchema)
	b.Columns[0].AppendString(string(text))
	b.Len = 1
	return record.Row{Batch: b, Excluded: true}
}

func isTask(r record.Row) bool {
	fields := r.Batch.Schema.Fields
	return len(fields) == 1 && fields[0].Name == taskSchema.Fields[0].Name
}

func taskOf(r record.Row) (t fileTask, err error) {
	err = json.Unmarshal(r.Batch.Columns[0].Bytes(int(r.At)), &t)
	return t, err
}

// Deal sorts the rows of a source with spec.UnorderedHook. It calls keep for each run of rows that stay in their
// subtask. It calls deal with what row i has for any subtask, which must reach a TaskReader.
func Deal(rows []record.Row, keep func(from, n int), deal func(i int, r record.Row, isTask bool)) error {
	for i := 0; i < len(rows); i++ {
		from := i
		for i < len(rows) && !rows[i].Excluded {
			i++
		}
		if i > from {
			keep(from, i-from)
		}
		if i == len(rows) {
			break
		}
		r := rows[i]
		if r.Excluded = false; !isTask(r) {
			deal(i, r, false)
			continue
		}
		// The source emits all parts as one row, so that its position counts whole files.
		task, err := taskOf(r)
		if err != nil {
			return err
		}
		for task.Part = 0; task.Part < task.Parts; task.Part++ {
			deal(i, task.row(), true)
		}
	}
	return nil
}

// A TaskReader is the stream.Expander of one subtask, which replaces each task by its rows.
type TaskReader struct {
	open     tablestore.Opener
	path     tablePath
	snapshot *deltalake.Snapshot // of an earlier task; it serves all versions with its layout
}

// NewTaskReader returns the reader for a source with some stored options.
func NewTaskReader(open tablestore.Opener, options map[string]string) *TaskReader {
	return &TaskReader{open: open, path: tablePath(options["path"])}
}

// Expands reports whether a row is a task.
func (*TaskReader) Expands(r record.Row) bool { return isTask(r) }

// Expand reads the rows of a task.
func (t *TaskReader) Expand(ctx context.Context, r record.Row, emit func([]record.Row) error) error {
	task, err := taskOf(r)
	if err == nil {
		err = t.read(ctx, &task, emit)
	}
	if err != nil {
		return fmt.Errorf("%s: table %q: %w", readWho, t.path, explainGone(err))
	}
	return nil
}

func (t *TaskReader) read(ctx context.Context, task *fileTask, emit func([]record.Row) error) error {
	if t.snapshot == nil || layoutOf(t.snapshot) != task.Layout {
		table, err := OpenToRead(ctx, t.open, string(t.path), jobsettings.FromContext(ctx)["lake.root"])
		if err == nil {
			t.snapshot, err = table.At(ctx, task.Version)
		}
		if err != nil {
			return err
		}
		if layoutOf(t.snapshot) != task.Layout {
			return fmt.Errorf("version %d is not the one that the job has found, so the table was replaced: %s",
				task.Version, sourceCure)
		}
	}
	var files []*deltalake.AddFile
	for i := range task.Files {
		files = append(files, &task.Files[i].Add)
	}
	from, err := t.snapshot.NewFileReader(files, deltalake.ScanOptions{Columns: task.Columns})
	for i := 0; err == nil && i < len(files); i++ {
		err = from.NextPart(ctx, task.Part, task.Parts, func(b *deltalake.Batch, first int64) error {
			rows := make([]record.Row, b.Len)
			for k := range rows {
				rows[k] = record.Row{Batch: b, At: int32(k)}
			}
			if f := &task.Files[i]; f.Split != "" {
				addOrigins(rows, f.Split, f.Before+first)
			}
			return emit(rows)
		})
	}
	return err
}
