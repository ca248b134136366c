package node

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/taskmanager/pack"
)

// UploadPattern is how packs in Options.Dir/packs are called that were uploaded and
// not run yet (as for os.CreateTemp). They are removed after a day, and by Start.
const UploadPattern = "upload-*" + pack.Suffix

// pruneEvery is how often a node looks for packs that it does not need. It removes one when it finds it twice in a row.
const pruneEvery = 5 * time.Minute

// keptPack is the name of a kept pack or of its unpacked code: a checksum and what
// kind of file it is.
var keptPack = regexp.MustCompile(`^([0-9a-f]{64})(\.wj|\.so|\.exe|\.host|\.weir)$`)

// checksumOf returns the checksum of the pack that is kept under a path or a key.
func checksumOf(kept string) string { return strings.TrimSuffix(filepath.Base(kept), pack.Suffix) }

// prunePacks removes kept packs and unpacked code that no job names, and files that
// a former process left half-done. It touches no name that is not weir's own, and
// runs before a pack is opened; the lock on the Raft log keeps other processes out.
func prunePacks(dir string, named map[string]bool) error {
	return removePacks(dir, named, func(fs.FileInfo) bool { return true })
}

// removePacks is prunePacks for those of the files that are due.
func removePacks(dir string, named map[string]bool, due func(fs.FileInfo) bool) error {
	hosts, unknown := map[string]bool{}, map[string]bool{}
	for sum := range named {
		if m, err := pack.Peek(filepath.Join(dir, "packs", sum+pack.Suffix)); err == nil && m.Host != "" {
			hosts[m.Host] = true
		} else {
			unknown[sum] = true
		}
	}
	var errs []error
	for _, folder := range []string{"packs", "plugins"} {
		entries, err := os.ReadDir(filepath.Join(dir, folder))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
		}
		for _, e := range entries {
			kept := keptPack.FindStringSubmatch(e.Name())
			gone := kept != nil && !named[kept[1]] && !hosts[kept[1]] && !pack.Needed(filepath.Join(dir, folder), unknown, e.Name())
			for _, pattern := range []string{UploadPattern, ".pack-*", ".code-*"} {
				half, _ := filepath.Match(pattern, e.Name())
				gone = gone || half
			}
			if info, err := e.Info(); gone && err == nil && info.Mode().IsRegular() && due(info) {
				errs = append(errs, os.Remove(filepath.Join(dir, folder, e.Name())))
			}
		}
	}
	return errors.Join(errs...)
}

// A pruner removes packs from the folder of a node that runs, and may be opening one. The zero value is ready.
type pruner struct {
	mu     sync.Mutex      // held during a pass
	used   map[string]bool // checksums of the packs that were asked for since the last pass
	unused map[string]bool // names of the files that the last pass did not need
}

// use keeps a pack that is about to be fetched or opened, for at least the time between two passes.
func (p *pruner) use(sum string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.used == nil {
		p.used = map[string]bool{}
	}
	p.used[sum] = true
}

// pass removes the files that neither this pass nor the last one needs, and uploads and temporary files after a day.
func (p *pruner) pass(dir string, named map[string]bool, now time.Time) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.Copy(named, p.used)
	before := p.unused
	p.used, p.unused = nil, map[string]bool{}
	return removePacks(dir, named, func(file fs.FileInfo) bool {
		if !keptPack.MatchString(file.Name()) {
			return now.Sub(file.ModTime()) > sharedFor
		}
		p.unused[file.Name()] = true
		return before[file.Name()]
	})
}
