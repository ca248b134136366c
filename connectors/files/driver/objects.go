package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/connectors/internal/glob"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/landing"
	"github.com/weirstream/weir/internal/objstore"
)

// objects is the disk of an object store. Its names are paths within the bucket, or URLs without options.
type objects struct {
	base    string // scheme://bucket
	root    string // the folder at which the store is opened, with a slash at both ends
	options string // with the question mark; they may hold secrets
	openers objstore.Openers
	retry   objstore.Backoff

	mu     sync.Mutex // guards the rest
	store  objstore.Store
	ctx    context.Context
	cancel context.CancelFunc
}

// A renamer is a store that is a file system. Its Rename is atomic, and fails with objstore.ErrExists.
type renamer interface {
	Rename(ctx context.Context, dst, src string) error
}

// newObjects returns the store that holds what a URL names or matches, and the URL's path. It makes no connection.
func newObjects(stores objstore.Openers, location string) (*objects, string) {
	place, _, _ := strings.Cut(location, "?")
	scheme, rest, _ := strings.Cut(place, "://")
	host, at, _ := strings.Cut(rest, "/")
	at = "/" + at
	fixed := at[:strings.IndexAny(at+"*", "*[")]
	o := &objects{base: scheme + "://" + host, root: fixed[:strings.LastIndexByte(fixed, '/')+1], openers: stores}
	o.options = location[len(place):]
	o.ctx, o.cancel = context.WithCancel(context.Background())
	return o, at
}

func withSlash(folder string) string { return strings.TrimSuffix(folder, "/") + "/" }

// include moves the root up until it contains a folder.
func (o *objects) include(folder string) {
	for o.root != "/" && !strings.HasPrefix(withSlash(folder), o.root) {
		o.root = withSlash(path.Dir(path.Clean(o.root)))
	}
}

func (o *objects) key(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, o.base), o.root)
}

func (o *objects) open() (objstore.Store, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.store == nil {
		s, err := o.openers.Open(o.ctx, o.base+path.Clean(o.root)+o.options)
		if err != nil {
			return nil, err
		}
		if folders, ok := s.(interface{ KeepFolders() }); ok { // uploaders need a landing folder and its permissions
			folders.KeepFolders()
		}
		o.store = s
	}
	return o.store, nil
}

// do retries f, which must be idempotent, and translates its error to those of a file system.
func (o *objects) do(name string, f func(s objstore.Store, key string) error) error {
	s, err := o.open()
	if err != nil {
		return err
	}
	key := o.key(name)
	err = o.retry.Rewrite(o.ctx, func() error { return f(s, key) })
	switch {
	case err == nil:
		return nil
	case errors.Is(err, objstore.ErrNotFound):
		err = fs.ErrNotExist
	case errors.Is(err, objstore.ErrExists):
		err = fs.ErrExist
	}
	return fmt.Errorf("%s: %w", objstore.Redact(o.base+o.root)+key, err)
}

type objectInfo struct{ info objstore.Info }

func (i objectInfo) Name() string       { return path.Base(i.info.Key) }
func (i objectInfo) Size() int64        { return i.info.Size }
func (i objectInfo) ModTime() time.Time { return i.info.ModTime }
func (objectInfo) Mode() fs.FileMode    { return 0 }
func (objectInfo) IsDir() bool          { return false }
func (objectInfo) Sys() any             { return nil }

// Find returns an object, all objects below a folder at any depth, or those that match a pattern.
func (o *objects) Find(pattern string) ([]found, error) { return o.Search(pattern, skipList{}) }

// unhide removes what makes the names in a path hidden.
var unhide = strings.NewReplacer("/__", "/", "/_", "/", "/.", "/")

func (o *objects) Search(pattern string, skipped skipList) (out []found, err error) {
	err = o.do(pattern, func(s objstore.Store, pattern string) error {
		prefix := pattern[:strings.IndexAny(pattern+"*", "*[")]
		if _, err := path.Match(pattern, ""); err != nil && prefix != pattern {
			return err
		}
		matches := func(key string) bool {
			if prefix != pattern {
				return glob.Match(pattern, key)
			}
			return prefix == "" || key == prefix || strings.HasPrefix(key, withSlash(prefix))
		}
		ctx := objstore.WithUnlisted(o.ctx, func(key string) {
			if matches(key) || matches(path.Clean("/" + key)[1:]) {
				skipped[o.base+o.root+key] = skip{why: landing.UnusualKey}
			}
		})
		out = nil
		for info, err := range objstore.All(ctx, s, prefix, "") {
			if err != nil {
				return err
			}
			folder, name := path.Split(info.Key)
			if matches(info.Key) {
				out = append(out, found{o.base + o.root + info.Key, objectInfo{info}})
			} else if strings.Contains(pattern, glob.Deep) && matches(unhide.Replace("/" + folder)[1:]+name) {
				hidden := glob.HiddenFolder(o.root+pattern, o.root+info.Key)
				skipped.addFolder(o.base+cmp.Or(hidden, o.root+folder), glob.ErrHidden)
			}
		}
		return nil
	})
	return out, err
}

func (o *objects) Stat(name string) (fs.FileInfo, error) {
	var info objstore.Info
	err := o.do(name, func(s objstore.Store, key string) (err error) {
		info, err = s.Stat(o.ctx, key)
		return err
	})
	return objectInfo{info}, err
}

// Open returns a temporary copy.
func (o *objects) Open(name string) (textfile.File, error) {
	f, err := tempFile()
	if err != nil {
		return nil, err
	}
	err = o.do(name, func(s objstore.Store, key string) error {
		in, _, err := s.Get(o.ctx, key)
		if err != nil {
			return err
		}
		defer in.Close()
		n, err := io.Copy(io.NewOffsetWriter(f, 0), in)
		return errors.Join(err, f.Truncate(n))
	})
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Writing knows that objects appear whole. In a file system, other programs' files are visible while they grow.
func (o *objects) Writing(string) (now, known bool) {
	s, err := o.open()
	_, fileSystem := s.(renamer)
	return false, err == nil && !fileSystem
}

func (o *objects) put(name string, from io.ReaderAt, size int64) error {
	return o.do(name, func(s objstore.Store, key string) error {
		return s.Put(o.ctx, key, io.NewSectionReader(from, 0, size), size)
	})
}

func (o *objects) Create(name string) (output, error) {
	return newUpload(func(from io.ReaderAt, size int64) error { return o.put(name, from, size) })
}

func (o *objects) Take(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	info, err := in.Stat()
	if err != nil {
		return err
	}
	return o.put(to, in, info.Size())
}

// Rename copies and deletes unless the store can rename. If it is interrupted, both names exist until it is repeated.
func (o *objects) Rename(from, to string) error {
	return o.do(from, func(s objstore.Store, key string) error {
		if r, ok := s.(renamer); ok {
			err := r.Rename(o.ctx, o.key(to), key)
			if errors.Is(err, objstore.ErrExists) { // perhaps from an earlier try
				_, gone := s.Stat(o.ctx, key)
				return cmp.Or(gone, err)
			}
			return err
		}
		if err := s.Copy(o.ctx, o.key(to), key); err != nil {
			return err
		}
		return s.Delete(o.ctx, key)
	})
}

func (o *objects) Move(from, to string) error { return moveByRename(o, from, to) }

func (o *objects) Remove(name string) error {
	return o.do(name, func(s objstore.Store, key string) error { return s.Delete(o.ctx, key) })
}

func (*objects) MkdirAll(string) error { return nil }
func (*objects) Sync(string) error     { return nil }

func (o *objects) Close() error {
	o.cancel()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.store == nil {
		return nil
	}
	return o.store.Close()
}

// placeWhole publishes a whole file. It first records the name that it chose. Otherwise a commit that is repeated after
// the copy would find that name taken, and publish the file a second time.
func (o *objects) placeWhole(from, to string) (string, error) {
	choice := from + ".name"
	name, err := readFile(o, choice)
	if errors.Is(err, fs.ErrNotExist) {
		name = to
		_, err = o.Stat(to)
		if err == nil {
			name = secondName(from, to)
		}
		if err == nil || errors.Is(err, fs.ErrNotExist) {
			err = o.put(choice, strings.NewReader(name), int64(len(name)))
		}
	}
	if err != nil {
		return to, err
	}
	err = o.Rename(from, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
		return name, err
	}
	if _, missing := o.Stat(name); missing != nil { // an earlier commit finished, with the first name
		name = to
	}
	return name, cmp.Or(o.Remove(choice), err)
}
