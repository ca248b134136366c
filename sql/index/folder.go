package index

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/weirstream/weir/catalog"
)

const tempPrefix, storeSuffix = "weir-indexes-", ".weir-index"

// storeName returns the name of the folder of an index. Its bound is not a part of that.
func storeName(d catalog.Index) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", d.Database, d.Table, d.Name, d.Columns))
	return fmt.Sprintf("%x%s", sum[:12], storeSuffix)
}

// A folder holds the stores of one Set, which locks it. A temporary one is made when the first store needs it.
type folder struct {
	kept, temp string // as Options.Dir and Options.Temp

	mu   sync.Mutex
	lock *os.File
}

func (f *folder) open() (path string, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lock != nil {
		return f.lock.Name(), nil
	}
	path = cmp.Or(f.kept, f.temp, os.TempDir())
	err = os.MkdirAll(path, 0o700)
	if err == nil && f.kept == "" {
		RemoveAbandoned(path)
		path, err = os.MkdirTemp(path, tempPrefix)
	}
	if err == nil {
		f.lock, err = lockFolder(path)
	}
	return path, err
}

func lockFolder(path string) (*os.File, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		err = fmt.Errorf("%s cannot be locked: give each server its own folder for indexes: %w", path, err)
		return nil, errors.Join(err, dir.Close())
	}
	return dir, nil
}

// RemoveAbandoned deletes the temporary folders of killed servers, as far as it may.
func RemoveAbandoned(temp string) {
	all, _ := os.ReadDir(temp)
	for _, e := range all {
		path := filepath.Join(temp, e.Name())
		if !e.IsDir() || !strings.HasPrefix(e.Name(), tempPrefix) || len(storesIn(path)) == 0 {
			continue // an empty one may be about to be locked
		}
		if lock, err := lockFolder(path); err == nil {
			_ = errors.Join(os.RemoveAll(path), lock.Close())
		}
	}
}

func storesIn(path string) (names []string) {
	all, _ := os.ReadDir(path) // what cannot be listed stays
	for _, e := range all {
		if strings.HasSuffix(e.Name(), storeSuffix) {
			names = append(names, e.Name())
		}
	}
	return names
}

func (f *folder) has(store string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.lock != nil && slices.Contains(storesIn(f.lock.Name()), store)
}

// keepOnly deletes the stores of the indexes that were dropped, also while no server ran.
func (f *folder) keepOnly(declared map[string]*running) (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lock == nil {
		return nil
	}
	for _, name := range storesIn(f.lock.Name()) {
		if declared[name] == nil {
			err = errors.Join(err, os.RemoveAll(filepath.Join(f.lock.Name(), name)))
		}
	}
	return err
}

// close is called after all stores are closed.
func (f *folder) close() (err error) {
	if f.lock == nil {
		return nil
	}
	if f.kept == "" {
		err = os.RemoveAll(f.lock.Name())
	}
	return errors.Join(err, f.lock.Close())
}
