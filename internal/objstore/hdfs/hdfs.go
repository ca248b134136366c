// Package hdfs is the driver of objstore for the Hadoop Distributed File System.
//
// An object is written to a hidden file in its folder and then renamed. HDFS allows no colon in a name, so a colon of
// a key is stored as U+F03A, as Cygwin does on Windows.
//
// Concurrency: a Store is safe for concurrent use, also by several processes. The library cannot interrupt a request,
// so a call notices the end of its context between requests, each of which may take a minute.
//
// Durability: the DataNodes have synced every block of an object to disk before it gets its name. While DataNodes
// are lost, a block may start with only half of its replicas.
//
// # Limits
//
//   - Erasure-coded folders and viewfs:// are refused. XML includes in the configuration are not read.
//   - HDFS allows no colon in a name, so Weir stores one as the character U+F03A.
//   - Deleting the last file of a folder deletes the folder too, except in the files connector.
//   - Weir reads a whole folder to list a part of it, so a very long Delta log slows down its readers.
//   - A streamed upload is copied to TMPDIR, so that it survives the loss of up to half of a block's DataNodes. That
//     works up to 1 GiB.
//   - The kinit cache, encryption zones and hadoop.rpc.protection above authentication are untested.
//
// An upload that loses a DataNode starts again without it. Weir avoids that DataNode for 11 minutes, and leaves the
// missing replicas to the NameNode.
package hdfs

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"strings"
	"sync/atomic"

	"github.com/colinmarc/hdfs/v2"

	"github.com/weirstream/weir/internal/objstore"
)

// A Store keeps objects below a folder of HDFS.
type Store struct {
	link        *link
	root        string
	written     atomic.Bool // a store that only reads removes no abandoned files
	keepFolders bool
}

// HDFS needs no probe of conditional writes, because it creates an object by a rename.
func init() { objstore.Register("hdfs", Open) }

// Open opens the folder that u names: hdfs://NAMENODE:PORT/path, hdfs://NAMESERVICE/path or hdfs:///path, with the
// options conf_dir, user, keytab and principal. It makes no request.
func Open(_ context.Context, u *url.URL) (objstore.Store, error) {
	a, err := accountOf(u)
	if err == nil {
		_, err = a.config()
	}
	if err != nil {
		return nil, fmt.Errorf("objstore/hdfs: open hdfs://%s%s: %w", u.Host, u.Path, err)
	}
	l, _ := links.LoadOrStore(a, &link{account: a})
	return &Store{link: l.(*link), root: path.Join("/", u.Path)}, nil
}

// KeepFolders stops the removal of empty folders, for a place where other programs put files. It must precede all
// other calls.
func (s *Store) KeepFolders() { s.keepFolders = true }

// Close implements objstore.Store.
func (s *Store) Close() error { return nil }

const (
	storedColon = "\uf03a"
	tempPrefix  = ".weir-tmp-"
)

func (s *Store) path(key string) string {
	return strings.ReplaceAll(path.Join(s.root, key), ":", storedColon)
}

func check(ctx context.Context, keys ...string) error {
	for _, key := range keys {
		if strings.Contains(key, storedColon) || strings.HasPrefix(path.Base(key), tempPrefix) {
			return fmt.Errorf("objstore/hdfs: %w %q: U+F03A and names that start with %s are reserved", objstore.ErrKey, key, tempPrefix)
		}
	}
	return objstore.Check(ctx, keys...)
}

// do calls f with a connection, and again after transient failures, for about six seconds. Callers of a store repeat
// that in turn, which outlasts a failover.
func (s *Store) do(ctx context.Context, verb, key string, f func(*connection) error) error {
	worthWaiting := func(err error) bool {
		return objstore.Retryable(err) && !errors.Is(err, errBodyUsed) && s.link.reached.Load()
	}
	err := objstore.Backoff{}.While(ctx, worthWaiting, func() error {
		c, err := s.link.acquire()
		if err != nil {
			return err
		}
		defer c.release()
		return f(c)
	})
	if err != nil {
		return fmt.Errorf("objstore/hdfs: %s hdfs://%s%s: %w", verb, s.link.account.host, path.Join(s.root, key), err)
	}
	return nil
}

func statusOf(fi fs.FileInfo) *hdfs.FileStatus { return fi.Sys().(*hdfs.FileStatus) }

func infoOf(key string, fi fs.FileInfo) objstore.Info {
	tag := fmt.Sprintf("%x-%x-%x", statusOf(fi).GetFileId(), fi.ModTime().UnixMilli(), fi.Size())
	return objstore.Info{Key: key, Size: fi.Size(), ModTime: fi.ModTime(), ETag: tag}
}

// lookupError classifies the error of looking up a name. The NameNode denies access to a path that leads through a file.
func (c *connection) lookupError(name string, err error) error {
	for denied := err; errors.Is(denied, fs.ErrPermission) && name != "/"; {
		var fi fs.FileInfo
		name = path.Dir(name)
		if fi, denied = c.Stat(name); denied == nil && !fi.IsDir() {
			return objstore.ErrNotFound
		}
	}
	return c.classify(err)
}

func (c *connection) statFile(name string) (fs.FileInfo, error) {
	fi, err := c.Stat(name)
	if err == nil && fi.IsDir() {
		return nil, objstore.ErrNotFound
	}
	return fi, c.lookupError(name, err)
}

// Stat implements objstore.Store.
func (s *Store) Stat(ctx context.Context, key string) (info objstore.Info, err error) {
	if err := check(ctx, key); err != nil {
		return info, err
	}
	err = s.do(ctx, "stat", key, func(c *connection) error {
		fi, err := c.statFile(s.path(key))
		if err == nil {
			info = infoOf(key, fi)
		}
		return err
	})
	return info, err
}

// Delete implements objstore.Store. It also removes the folders below the root that become empty, because each takes
// memory of the NameNode.
func (s *Store) Delete(ctx context.Context, key string) error {
	if err := check(ctx, key); err != nil {
		return err
	}
	return s.do(ctx, "delete", key, func(c *connection) error {
		_, err := c.statFile(s.path(key))
		if err == nil {
			err = c.classify(c.Remove(s.path(key)))
		}
		if errors.Is(err, objstore.ErrNotFound) {
			return nil
		}
		if err == nil {
			s.prune(c, key)
		}
		return err
	})
}

func (s *Store) prune(c *connection, key string) {
	for dir := path.Dir(key); !s.keepFolders && dir != "." && c.Remove(s.path(dir)) == nil; {
		dir = path.Dir(dir)
	}
}
