// Package search looks for the people of an erasure in all files of a store, whatever their lineage and their format.
// It changes nothing. The leader lists a shared store and hands its files to the task managers, and each node searches
// its own data folder.
//
// Concurrency: a Node may be used from any goroutine. Durability: none. An interrupted search starts from scratch.
//
// # Why an erasure ends with a search
//
// Lineage finds the copies that a project's queries make. It does not know an ad-hoc table, a value inside a text, or a
// fault in the erasure itself. So the proof is a search of everything that Weir stores, which shares no decision with
// the deletion.
//
//   - It has no values, only keyed hashes of their forms as text and in binary. A rolling hash finds the candidates, so
//     the cost depends on the number of distinct lengths and not on the number of people.
//   - It reads files and not tables. SQL would miss old files, state and logs, and put the values into the query
//     history. The search opens Parquet, Pebble tables, compressed files, JSON and Base64, nested in any order. Other
//     binary formats may be compressed, so they are reported unless Weir has written them.
//   - It errs towards finding, and deletes nothing. Decoding state by its types would avoid false matches, but would
//     trust the same plan as the deletion. Deleting every match would delete other people's rows on a coincidence.
//   - Jobs keep running. A compaction may move a row from an unread file to an unlisted one, but it then deletes the
//     first. So the store is listed again until no file has vanished unread.
//   - Task managers read, in batches that the leader hands out. A new leader starts the search again.
//
// The search is no step of the plan, so a leader of an earlier release can still finish the erasure, without a proof.
package search

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/secret"
)

// A Node is the process that reads files.
type Node struct {
	Dir               string // its data folder
	Lake, Checkpoints string // their locations, with references to secrets
	Secrets           *secret.Store
	Open              tablestore.Opener
	Reach             func(lake, place string) string // catalog.Reach, whose package links the SDKs of all clouds
}

// locate returns the location of a root.
func (n Node) locate(root string) (string, error) {
	lake, err := n.Secrets.Reveal(n.Lake)
	switch {
	case root == model.NodeRoot:
		return n.Dir, nil
	case root == model.LakeRoot || err != nil:
		return lake, err
	case root == model.CheckpointsRoot:
		return n.Secrets.Reveal(n.Checkpoints)
	}
	at, err := n.Secrets.Reveal(root)
	return n.Reach(lake, at), err
}

func (n Node) open(ctx context.Context, root string) (deltalake.Store, error) {
	at, err := n.locate(root)
	if err != nil {
		return nil, err
	}
	return n.Open(ctx, at)
}

// sweep returns the search of a root, which hands the files to a function. That is Do, here or on another node.
func (n Node) sweep(r model.SearchRequest, parallel int, do Func) Sweep {
	return Sweep{
		List: func(ctx context.Context) iter.Seq2[model.StoredFile, error] { return n.list(ctx, r.Root) },
		Search: func(ctx context.Context, files []model.StoredFile) (model.SearchResult, error) {
			return do(ctx, model.SearchRequest{Erasure: r.Erasure, Root: r.Root, Began: r.Began, Files: files})
		},
		Parallel: parallel, Began: r.Began,
		// A node deletes the state of an attempt after its end, and rebuilds an index within seconds.
		Fleeting: func(path string) bool { return r.Root == model.NodeRoot && !r.InState && filepath.Ext(path) == ".sst" },
		Sleep:    func(ctx context.Context, d time.Duration) error { return clock.Sleep(ctx, clock.Wall(), d) },
	}
}

// A Func answers a request.
type Func func(context.Context, model.SearchRequest) (model.SearchResult, error)

// Do is the Func of this node. Its texts have no secrets.
func (n Node) Do(ctx context.Context, r model.SearchRequest) (result model.SearchResult, err error) {
	if r.Root == model.NodeRoot {
		result, err = n.sweep(r, 1, n.searchFiles).Run(ctx)
	} else {
		result, err = n.searchFiles(ctx, r)
	}
	for i, f := range result.Files {
		result.Files[i].Unreadable = n.Secrets.Hide(f.Unreadable)
	}
	return result, n.Secrets.HideError(err)
}

func (n Node) searchFiles(ctx context.Context, r model.SearchRequest) (result model.SearchResult, _ error) {
	finder, err := n.finder(ctx, r.Erasure)
	if err != nil {
		return result, err
	}
	store, err := n.open(ctx, r.Root)
	if err != nil {
		return result, err
	}
	// Small files wait for the store and large ones for the processor, which the node's jobs need too.
	readers := max(1, runtime.GOMAXPROCS(0)/2)
	if len(r.Files) == batchFiles {
		readers = max(readers, 8)
	}
	searched := make([]model.SearchedFile, len(r.Files))
	var group sync.WaitGroup
	for first := range min(readers, len(r.Files)) {
		own := finder.Clone()
		group.Go(func() {
			for i := first; i < len(r.Files) && ctx.Err() == nil; i += readers {
				searched[i] = searchFile(ctx, own, store, r.Root, r.Files[i])
			}
		})
	}
	group.Wait()
	for _, f := range searched {
		if !f.Vanished && f.Unreadable == "" {
			result.Objects, result.Bytes = result.Objects+1, result.Bytes+f.Size
		}
		if f.Vanished || f.Unreadable != "" || f.Matches != nil || f.Opaque != nil {
			result.Files = append(result.Files, f)
		}
	}
	return result, ctx.Err()
}

func (n Node) finder(ctx context.Context, id int64) (*erasure.Finder, error) {
	lake, err := n.open(ctx, model.LakeRoot)
	if err != nil {
		return nil, err
	}
	l, err := erasure.Load(ctx, lake)
	if err != nil {
		return nil, err
	}
	for _, r := range l.Records {
		if r.ID == id && r.Needles != nil {
			return l.Finder(r), nil
		}
	}
	return nil, fmt.Errorf("its lake has no running erasure %d: give all nodes the same --lake", id)
}

// list yields all files of a root.
func (n Node) list(ctx context.Context, root string) iter.Seq2[model.StoredFile, error] {
	return func(yield func(model.StoredFile, error) bool) {
		store, err := n.open(ctx, root)
		if err != nil {
			yield(model.StoredFile{}, err)
			return
		}
		dir := n.folderOf(root)
		if dir != "" {
			if err := walk(ctx, dir, n.searchedElsewhere(root), yield); err != nil {
				yield(model.StoredFile{}, err)
			}
			return
		}
		for info, err := range store.List(ctx, "", "") {
			if !yield(model.StoredFile{Path: info.Path, Size: info.Size, Modified: info.Modified}, err) {
				return
			}
		}
	}
}

// folderOf returns the absolute path of a root without links, or "" if it is in an object store.
func (n Node) folderOf(root string) string {
	at, err := n.locate(root)
	at = strings.TrimPrefix(at, "file://")
	if err != nil || strings.Contains(at, "://") {
		return ""
	}
	at, _ = filepath.Abs(at) // it fails only without a working directory, and then the store's own listing is used
	resolved, err := filepath.EvalSymlinks(at)
	if err != nil {
		return at
	}
	return resolved
}

// searchedElsewhere returns the folders that the search of a root leaves out if they are inside it.
func (n Node) searchedElsewhere(root string) []string {
	folders := []string{n.folderOf(model.LakeRoot), n.folderOf(model.CheckpointsRoot)}
	if root == model.NodeRoot {
		// The embedded broker stands for Kafka, whose topics the report names anyway. The other one has Airflow's code.
		dir := n.folderOf(root)
		folders = append(folders, filepath.Join(dir, "broker"), filepath.Join(dir, "airflow"))
	}
	return folders
}

// walk yields the files below a folder. Unlike a store's listing, it includes what a killed writer has left.
func walk(ctx context.Context, dir string, except []string, yield func(model.StoredFile, error) bool) error {
	return filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil && !entry.IsDir() {
			info, err = os.Stat(name) // it follows a link
		}
		below, _ := filepath.Rel(dir, name) // WalkDir has joined them
		file := model.StoredFile{Path: filepath.ToSlash(below)}
		switch {
		case errors.Is(err, fs.ErrNotExist):
			// A folder may have been moved to one that was listed before. Reading it fails, which repeats the listing.
			if name != dir && entry.Type()&fs.ModeSymlink == 0 && !yield(file, nil) {
				return filepath.SkipAll
			}
			return nil
		case err != nil:
			return err
		case entry.IsDir() && name != dir && slices.Contains(except, name):
			return filepath.SkipDir
		case entry.IsDir():
			return ctx.Err()
		case !info.Mode().IsRegular() && !info.IsDir(): // such as a socket
			return nil
		}
		// A link to a folder is listed too. It cannot be read as a file, and so is reported.
		file.Size, file.Modified = info.Size(), info.ModTime()
		if !yield(file, nil) {
			return filepath.SkipAll
		}
		return nil
	})
}
