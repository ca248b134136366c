// Package tablediff compares the data files in a local copy of a Delta table with those of another version of the
// table. The indexes of sql/index and the lookup tables of sql/tablecopy follow their tables with it.
//
// It compares two lists of files, and reads no commits in between. So a copy can skip versions, and the table's
// retention does not matter. A data file never changes, so its stored rows stay valid while the table lists it and its
// deletion vector only grows. After a RESTORE has brought deleted rows back, the file must be read again.
//
// Concurrency: ReadVectors writes only File.Deleted, so the caller may use the other fields meanwhile.
//
// Durability: none. The JSON names of a File are stored by sql/index.
package tablediff

import (
	"context"
	"reflect"

	"github.com/weirstream/weir/deltalake"
)

type identity struct {
	Path     string `json:"path"`
	Size     int64  `json:"size"`
	Modified int64  `json:"modified"`
}

// A File is a data file in one version of a table. A copy embeds it in a struct that says what it stores for the file.
type File struct {
	identity
	Deleted deltalake.RowBitmap `json:"-"`

	vector *deltalake.DeletionVector // that Deleted was read from; nil in a File that was read from JSON
	unread *deltalake.AddFile        // set until ReadVectors has filled Deleted
}

func (f *File) file() *File { return f }

// DeletedIn returns which of 64 rows are deleted, from row 64*word on.
func (f *File) DeletedIn(word int) uint64 {
	if word < len(f.Deleted) {
		return f.Deleted[word]
	}
	return 0
}

// DeletesMoreThan reports whether a row is deleted in f and not in other.
func (f *File) DeletesMoreThan(other *File) bool {
	for word, rows := range f.Deleted {
		if rows&^other.DeletedIn(word) != 0 {
			return true
		}
	}
	return false
}

type embedder interface{ file() *File }

// Match returns a file for each of adds, and maps each stored file that is among them to its successor. A successor
// starts as a copy of the stored file. The deleted rows are not known until ReadVectors has run.
func Match[T any, P interface {
	*T
	embedder
}](stored []P, adds []*deltalake.AddFile) (files []P, successors map[P]P) {
	unmatched := make(map[identity]P, len(stored))
	for _, old := range stored {
		unmatched[old.file().identity] = old
	}
	successors = make(map[P]P, len(stored))
	for _, a := range adds {
		next, id := P(new(T)), identity{a.Path, a.Size, a.ModificationTime}
		if old := unmatched[id]; old != nil {
			*next, successors[old] = *old, next
			delete(unmatched, id)
		}
		switch f := next.file(); {
		case a.DeletionVector == nil:
			*f = File{identity: id}
		case !reflect.DeepEqual(f.vector, a.DeletionVector):
			*f = File{identity: id, vector: a.DeletionVector, unread: a}
		}
		files = append(files, next)
	}
	return files, successors
}

// ReadVectors reads the deletion vectors that are new in the result of Match.
func ReadVectors[P embedder](ctx context.Context, t *deltalake.Table, files []P) error {
	var adds []*deltalake.AddFile
	var waiting []*File
	for _, next := range files {
		if f := next.file(); f.unread != nil {
			adds, waiting = append(adds, f.unread), append(waiting, f)
		}
	}
	all, err := t.ReadVectors(ctx, adds)
	for i, deleted := range all {
		waiting[i].Deleted, waiting[i].unread = deleted, nil
	}
	return err
}
