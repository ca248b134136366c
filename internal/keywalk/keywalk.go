// Package keywalk lists the files below a folder as an object store lists its keys: by the bytes of their whole paths,
// with a prefix and a key to start after. The folder stores of internal/objstore and of deltalake list with it.
//
// This is not the order of fs.WalkDir. A folder sorts as its name with a slash, so a-b comes before a/c.
//
// Concurrency: a walk belongs to one goroutine. Files may be created and deleted meanwhile.
//
// Durability: none.
package keywalk

import (
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"
	"strings"
)

// An Entry is anything but a folder. A symbolic link is an entry too, and is not followed.
type Entry struct {
	Key string
	fs.DirEntry
}

// Files yields the entries whose keys begin with prefix and are greater than after, and stops at the first error. It
// opens only the folders that can have such entries. open gets the key of a folder, which is empty or ends with a
// slash. A folder for which open returns fs.ErrNotExist counts as empty.
func Files(open func(dir string) (*os.File, error), prefix, after string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		walker{open, prefix, after}.walk(prefix[:strings.LastIndexByte(prefix, '/')+1], yield)
	}
}

type walker struct {
	open          func(dir string) (*os.File, error)
	prefix, after string
}

// walk returns false when the iteration must stop.
func (w walker) walk(dir string, yield func(Entry, error) bool) bool {
	entries, err := w.read(dir)
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, fs.ErrNotExist) {
		yield(Entry{}, err)
		return false
	}
	slices.SortFunc(entries, func(a, b Entry) int { return strings.Compare(a.Key, b.Key) })
	for _, e := range entries {
		if e.IsDir() && !w.walk(e.Key, yield) || !e.IsDir() && !yield(e, nil) {
			return false
		}
	}
	return true
}

// read returns the wanted files and folders of dir, and the error that ended the reading. It reads in batches, because
// a Delta log can have a million files of which only the last are wanted.
func (w walker) read(dir string) (wanted []Entry, err error) {
	d, err := w.open(dir)
	if err != nil {
		return nil, err
	}
	defer d.Close()
	afterName, afterIsHere := strings.CutPrefix(w.after, dir)
	for err == nil {
		var batch []fs.DirEntry
		batch, err = d.ReadDir(1024)
		for _, e := range batch {
			if afterIsHere && !e.IsDir() && e.Name() <= afterName { // saves building the key
				continue
			}
			key := dir + e.Name()
			if e.IsDir() {
				key += "/"
			}
			if strings.HasPrefix(key, w.prefix) && (key > w.after || e.IsDir() && strings.HasPrefix(w.after, key)) {
				wanted = append(wanted, Entry{key, e})
			}
		}
	}
	return wanted, err
}
