package duckscan

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql/lazyfile"
)

const (
	nullPartition = "__HIVE_DEFAULT_PARTITION__"
	maxNameBytes  = 255 // of a folder
	footersAtOnce = 16
)

// Folder returns the absolute path of a store on the local disk, or "" for any other.
func Folder(store deltalake.Store) string {
	switch store := store.(type) {
	case *deltalake.FolderStore:
		root, _ := filepath.Abs(store.Root()) // "" without a working directory
		return root
	case interface{ Unwrap() deltalake.Store }:
		return Folder(store.Unwrap())
	}
	return ""
}

// localPath returns the path at which DuckDB may open a file, or "".
func (s *Scanner) localPath(f File) string {
	root := Folder(f.Store)
	if at := filepath.Join(root, f.Path); root != "" && s.opts.Reaches(at) {
		return at
	}
	return ""
}

// ownPaths returns the paths of some files, or nil if one of them needs a link.
func (s *Scanner) ownPaths(t *Table, files []File) (paths []string) {
	for _, f := range files {
		at := s.localPath(f)
		if at == "" || f.Vector != "" || len(t.Partition) > 0 && !t.namesPartition(at, f.Partition) {
			return nil
		}
		paths = append(paths, at)
	}
	return paths
}

// namesPartition reports whether DuckDB reads exactly some partition values from a path.
func (t *Table) namesPartition(at string, values []*string) bool {
	folders := strings.Split(filepath.Dir(at), "/")
	if strings.Count(at, "=") != len(values) || len(folders) < len(values) || strings.ContainsAny(at, "?\n\\") {
		return false
	}
	for i, folder := range folders[len(folders)-len(values):] {
		field, want := t.Partition[i], nullPartition
		if v := values[i]; v != nil {
			if *v == "" || *v == nullPartition || strings.EqualFold(*v, "null") {
				return false
			}
			want = *v
		}
		key, escaped, _ := strings.Cut(folder, "=")
		text, err := url.PathUnescape(escaped)
		// DuckDB would read escapes in bytes, and a timestamp in the session's time zone.
		if err != nil || key != t.stored(field) || text != want || field.Type.Kind == deltalake.KindBinary || field.Type.Kind == deltalake.KindTimestamp {
			return false
		}
	}
	return true
}

// PartitionText returns the text that DuckDB casts to a partition value, or nil for null.
func PartitionText(field deltalake.Field, value *string) (*string, error) {
	v := deltalake.NewVector(field.Type)
	if err := deltalake.ParsePartitionValue(v, value); err != nil || v.Null(0) {
		return nil, err
	}
	if field.Type.Kind != deltalake.KindBinary {
		x, err := v.NestedAt(0)
		if field.Type.Kind == deltalake.KindTimestamp {
			return new(x.Text() + "Z"), err
		}
		return new(x.Text()), err
	}
	var text []byte
	for _, b := range v.Bytes(0) {
		text = fmt.Appendf(text, `\x%02X`, b)
	}
	return new(string(text)), nil
}

// escape returns a text as part of a folder's name. A first letter is escaped too, because DuckDB takes NULL for null.
func escape(text *string) string {
	if text == nil {
		return nullPartition
	}
	var out []byte
	for i, b := range []byte(*text) {
		if i == 0 && b < utf8.RuneSelf || b < ' ' || strings.IndexByte(`%/\=*?[]`, b) >= 0 {
			out = fmt.Appendf(out, "%%%02X", b)
		} else {
			out = append(out, b)
		}
	}
	return string(out)
}

// linkPaths returns a link for each file.
func (s *Scanner) linkPaths(ctx context.Context, t *Table, files []File) (paths []string, err error) {
	fresh := map[string]*object{}
	for _, f := range files {
		key := t.key(f)
		dir, err := s.linkFolder(t, f, key)
		if err != nil {
			return nil, err
		}
		link := filepath.Join(dir, key+url.QueryEscape(path.Ext(f.Path)))
		paths = append(paths, link)
		if _, ok := s.links[link]; !ok {
			fresh[link] = &object{File: f, key: key}
		}
	}
	return paths, s.linkAll(ctx, fresh)
}

// Mirror returns a link for each file of a table, whose path ends like the file's own.
func (s *Scanner) Mirror(ctx context.Context, t *Table) (paths []string, err error) {
	fresh := map[string]*object{}
	for _, f := range t.Files {
		o := &object{File: f, key: t.key(f)}
		link := filepath.Join(s.opts.Dir, o.key, filepath.Clean("/"+f.Path))
		paths = append(paths, link)
		if _, ok := s.links[link]; !ok {
			fresh[link] = o
		}
	}
	return paths, s.linkAll(ctx, fresh)
}

// key identifies the bytes of a file.
func (t *Table) key(f File) string {
	id := fmt.Appendf(nil, "%q %q %q %d %d %q", t.ID, Folder(f.Store), f.Path, f.Size, f.Modified, f.ETag)
	return fmt.Sprintf("%x", sha256.Sum224(id))
}

// linkAll makes new links. It fetches the footers of objects together, which DuckDB would ask for in turn.
func (s *Scanner) linkAll(ctx context.Context, fresh map[string]*object) error {
	footers, ctx := errgroup.WithContext(ctx)
	footers.SetLimit(footersAtOnce)
	for _, o := range fresh {
		if Folder(o.Store) == "" {
			o.cache = s.opts.Cache
		}
		if o.cache != nil && s.notLazy == nil {
			footers.Go(func() error { return o.findFooter(ctx) })
		}
	}
	if err := footers.Wait(); err != nil {
		return err
	}
	for link, o := range fresh {
		if err := s.link(link, o); err != nil {
			return err
		}
	}
	return nil
}

func (s *Scanner) linkFolder(t *Table, f File, key string) (string, error) {
	dir := s.opts.Dir
	for i, field := range t.Partition {
		text, err := PartitionText(field, f.Partition[i])
		if err != nil {
			return "", fmt.Errorf("%s: %w", f.Path, err)
		}
		name := partitionColumn(i) + "=" + escape(text)
		if len(name) > maxNameBytes {
			return "", fmt.Errorf("%w: a value of the partition column %s is too long", ErrUnsupported, field.Name)
		}
		dir = filepath.Join(dir, name)
	}
	if f.Vector != "" {
		dir = filepath.Join(dir, fmt.Sprint(vectorColumn, "=", s.vectors.add(key+f.Vector, f.Deleted)))
	}
	return dir, nil
}

func (s *Scanner) link(link string, o *object) (err error) {
	if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
		return err
	}
	var lazy *lazyfile.File
	if at := s.localPath(o.File); at != "" {
		if _, err := os.Stat(at); err != nil { // DuckDB would name only the link
			return fmt.Errorf("a data file is missing, perhaps after VACUUM: %w", err)
		}
		err = os.Symlink(at, link)
	} else if s.notLazy != nil {
		err = s.download(o.File, link)
	} else {
		lazy, err = lazyfile.Create(link, o.size(), func(p []byte, off int64) error {
			err := o.read(s.context(), p, off)
			if err != nil {
				s.failure.CompareAndSwap(nil, &err)
			}
			return err
		})
	}
	if err == nil {
		s.links[link] = target{lazy, path.Join(Folder(o.Store), o.Path)}
	}
	return err
}
