package packs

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

// This file deletes the packs that no job needs from a node's local folders. It deletes only files whose names Weir has
// chosen. On a running node, a pack is deleted only if two passes in a row did not need it and nobody asked for it in
// between, so a pack that is about to be opened stays.

// UploadPattern is the name, as for os.CreateTemp, of packs that were uploaded and have not run yet. They are removed
// after a day, and at a start.
const UploadPattern = "upload-*" + pack.Suffix

// PruneEvery is how often a node calls Prune.
const PruneEvery = 5 * time.Minute

// packFileName matches the name of a pack, of its unpacked code or of a weir executable: a checksum and a suffix.
var packFileName = regexp.MustCompile(`^([0-9a-f]{64})(\.wj|\.so|\.exe|\.host|\.weir)$`)

// ChecksumOf returns the checksum of the pack that is kept under a path or a key.
func ChecksumOf(kept string) string { return strings.TrimSuffix(filepath.Base(kept), pack.Suffix) }

// PruneAtStart removes the packs and unpacked code whose checksums are not in named, and the temporary files of an
// earlier process. It must run before any pack is opened. The lock on the Raft log keeps other processes out.
func PruneAtStart(dir string, named map[string]bool) error {
	return removePacks(dir, named, func(fs.FileInfo) bool { return true })
}

// removePacks removes the files that no pack in named needs, if due also returns true for them.
func removePacks(dir string, named map[string]bool, due func(fs.FileInfo) bool) error {
	// A plugin needs its host, the weir executable that it was built for. If the pack does not say which that is,
	// pack.Needed decides from the unpacked files.
	hosts, unknown := map[string]bool{}, map[string]bool{}
	for sum := range named {
		m, err := pack.Peek(filepath.Join(dir, "packs", sum+pack.Suffix))
		if err == nil && m.Host != "" && m.Kind != pack.KindStatic {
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
			match := packFileName.FindStringSubmatch(e.Name())
			unneeded := match != nil && !named[match[1]] && !hosts[match[1]] && !pack.Needed(filepath.Join(dir, folder), unknown, e.Name())
			for _, pattern := range []string{UploadPattern, ".pack-*", ".code-*"} {
				temporary, _ := filepath.Match(pattern, e.Name())
				unneeded = unneeded || temporary
			}
			if info, err := e.Info(); unneeded && err == nil && info.Mode().IsRegular() && due(info) {
				errs = append(errs, os.Remove(filepath.Join(dir, folder, e.Name())))
			}
		}
	}
	return errors.Join(errs...)
}

// Prune removes the local packs whose checksums are not in named and that were not needed at the last call either. It
// may add entries to named.
func (l *Loader) Prune(named map[string]bool, now time.Time) error {
	return l.pruner.pass(l.Dir, named, now)
}

// A pruner removes packs from the folder of a running node, which may be opening one. The zero value is ready.
type pruner struct {
	mu     sync.Mutex      // held during a pass
	used   map[string]bool // checksums of the packs that were asked for since the last pass
	unused map[string]bool // names of the files that the last pass did not need
}

// markUsed protects a pack that is about to be fetched or opened, for at least the time between two passes.
func (p *pruner) markUsed(sum string) {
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
		if !packFileName.MatchString(file.Name()) {
			return now.Sub(file.ModTime()) > KeptFor
		}
		p.unused[file.Name()] = true
		return before[file.Name()]
	})
}
