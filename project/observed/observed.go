// Package observed keeps in a lake what PySpark scripts were seen to read and write. Format:
// docs/internals/format/scripts.md.
//
// Concurrency: a Recorder belongs to one session. If two runs of one script save at the same moment, the outputs of one
// may be missing until it saves again. Durability: a record is saved after the statement that changes it.
package observed

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/urlstore"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/project/lineage"
)

const (
	folder  = "_scripts/"
	version = 1
)

// Read returns the records of a lake. It names those that it cannot read, and fails only if it cannot list them.
func Read(ctx context.Context, lake string) (all api.Scripts, _ error) {
	store, err := urlstore.Open(ctx, lake)
	if err != nil {
		return all, err
	}
	for object, err := range store.List(ctx, folder, "") {
		if err != nil {
			return all, err
		}
		s, err := load(ctx, store, object.Path)
		if err != nil {
			all.Unreadable = append(all.Unreadable, err.Error())
		} else {
			all.Scripts = append(all.Scripts, s)
		}
	}
	return all, nil
}

// OrUnreadable makes the failure to list the records one more entry of Unreadable.
func OrUnreadable(all api.Scripts, err error) api.Scripts {
	if err != nil {
		all.Unreadable = append(all.Unreadable, "the records of scripts cannot be listed: "+err.Error())
	}
	return all
}

func load(ctx context.Context, store deltalake.Store, path string) (s api.Script, err error) {
	text, err := store.Get(ctx, path)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	if err == nil && s.Version != version {
		err = fmt.Errorf("it has version %d, and this weir knows version %d", s.Version, version)
	}
	if err != nil {
		return s, fmt.Errorf("the script's record %s in the lake cannot be read: %w: "+
			"upgrade weir, or delete the record and run the script again", path, err)
	}
	s.Record = path
	return s, nil
}

// A Recorder saves the record of one run of a script.
type Recorder struct {
	Lake              string
	Name, Task, Owner string // as in api.Script

	run   lineage.Script
	saved string // what the run had read and written at the last save
}

// Follow traces a statement before it runs. The caller calls record if the statement succeeds.
func (r *Recorder) Follow(statement syntax.Statement, find lineage.Finder) (record func(context.Context) error) {
	commit := r.run.Follow(statement, find)
	return func(ctx context.Context) error {
		unknown := commit()
		err := r.save(ctx)
		if err == nil && unknown != nil {
			err = errors.New(unknown[0])
		}
		return err
	}
}

// save writes the record if the run has done something new.
func (r *Recorder) save(ctx context.Context) error {
	reads, outputs := r.run.Reads(), r.run.Outputs(nil)
	// A script that uses only paths outside the lake must not create a lake.
	inLake := func(d api.Dataset) bool { return d.Kind == api.TableDataset && !strings.Contains(d.Name, "/") }
	now := fmt.Sprint(reads, outputs)
	if now == r.saved || !slices.ContainsFunc(reads, func(c api.ColumnRef) bool { return inLake(c.Dataset) }) &&
		!slices.ContainsFunc(outputs, func(o api.Output) bool { return inLake(o.Dataset) }) {
		return nil
	}
	store, err := urlstore.Open(ctx, r.Lake)
	if err != nil {
		return err
	}
	// The record is read for each save, because a run with other arguments may have added outputs since.
	path := fmt.Sprintf("%s%.8x.json", folder, sha256.Sum256([]byte(r.Name+"\n"+cmp.Or(r.Task, r.Owner))))
	earlier, err := load(ctx, store, path)
	if err != nil && !errors.Is(err, deltalake.ErrNotFound) {
		return err
	}
	s := api.Script{Version: version, Name: r.Name, Task: r.Task, Owner: r.Owner, LastRun: clock.Wall().Now().UTC()}
	s.Reads, s.Outputs = reads, r.run.Outputs(earlier.Outputs)
	for i := range s.Outputs {
		s.Outputs[i].Task = r.Task
	}
	text, _ := json.Marshal(s) // it has only texts and a time
	if err = store.Put(ctx, path, text); err == nil {
		r.saved = now
	}
	return err
}
