package dagfolder

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/bundle"
)

// An Action is what a sync does with a DAG.
type Action string

// The actions.
const (
	Create    Action = "create"
	Update    Action = "update"
	Restore   Action = "restore" // its file is back
	Unchanged Action = "unchanged"
	Keep      Action = "keep" // its file is broken, so the earlier version stays
	Retire    Action = "retire"
	Remove    Action = "remove"
	Fail      Action = "error"
)

// A Change is the outcome for one DAG, or for a broken file.
type Change struct {
	Action Action `json:"action"`
	DAG    string `json:"dag,omitempty"`
	File   string `json:"file"`
	Error  string `json:"error,omitempty"`
}

// A Submitter sends DAGs with the jobs of their tasks, whose paths begin at dir.
type Submitter interface {
	// Inputs identifies what Submit would add to the definition: the code of the jobs and the signing key.
	Inputs(ctx context.Context, d *schedule.DAG, dir string) ([]string, error)
	// Submit signs and submits a DAG whose bundle the cluster has.
	Submit(ctx context.Context, d *schedule.DAG, dir string) error
}

// A Sync brings the DAGs of one source on a cluster in line with a folder.
type Sync struct {
	Cluster   *api.Client
	Submitter Submitter
	Source    string

	Retire  bool // DAGs whose files are gone lose their schedules
	Prune   bool // with Retire: they are removed with their history, if the folder has DAGs and no errors
	Replace bool // take over the DAGs of other sources
	DryRun  bool
}

// Run returns what it did. An error means that the cluster could not be asked; a DAG that is refused is a Change.
func (s Sync) Run(ctx context.Context, folder *Folder) ([]Change, error) {
	listed, err := s.Cluster.DAGSources(ctx)
	if err != nil {
		return nil, err
	}
	owners, err := s.owners(ctx, listed.DAGs)
	if err == nil && !s.DryRun && len(folder.With(Runs)) > 0 {
		err = Upload(ctx, s.Cluster, folder.Bundle)
	}
	if err != nil {
		return nil, err
	}
	changes := []Change{}
	for _, f := range folder.Files {
		if f.Status == Broken {
			changes = append(changes, Change{Action: Fail, File: f.Path, Error: f.Reason})
			continue
		}
		for _, d := range f.DAGs {
			d.Source, d.SourceFile = s.Source, f.Path
			action, err := s.submit(ctx, &d, filepath.Dir(filepath.Join(folder.Dir, f.Path)), owners[d.Name])
			changes = append(changes, changeOf(action, d.Name, f.Path, err))
		}
	}
	s.Prune = s.Prune && len(changes) > 0 && Failures(changes) == 0 // a DAG may have moved to the file that is broken
	return append(changes, s.missing(ctx, folder, listed.DAGs)...), ctx.Err()
}

// Failures counts the changes that are errors.
func Failures(changes []Change) (n int) {
	for _, c := range changes {
		if c.Action == Fail {
			n++
		}
	}
	return n
}

func changeOf(action Action, dag, file string, err error) Change {
	if err != nil {
		return Change{Fail, dag, file, err.Error()}
	}
	return Change{Action: action, DAG: dag, File: file}
}

// An owner says who has a DAG's name on the cluster. It is zero if the name is free.
type owner struct {
	api.DAGSource
	project string
}

func (s Sync) owners(ctx context.Context, dags []api.DAGSource) (map[string]owner, error) {
	all := map[string]owner{}
	for _, d := range dags {
		all[d.DAG] = owner{DAGSource: d}
	}
	projects, err := s.Cluster.Projects(ctx)
	for _, p := range projects.Projects {
		for _, r := range p.Resources {
			if r.Kind == api.DAGResource {
				all[r.Name] = owner{api.DAGSource{DAG: r.Name, File: r.File}, p.Name}
			}
		}
	}
	return all, err
}

func (s Sync) submit(ctx context.Context, d *schedule.DAG, dir string, was owner) (Action, error) {
	action := Update
	switch {
	case was.project != "":
		return Fail, fmt.Errorf("the DAG %s is defined in both %s and %s of the project %s: rename one of them", d.Name, d.SourceFile, was.File, was.project)
	case was.DAG == "":
		action = Create
	case was.Retired:
		action = Restore
	case was.Source != s.Source && !s.Replace:
		return Fail, fmt.Errorf("%w, or take it over with --replace", Duplicate(d.SourceFile, was.DAGSource))
	}
	inputs, err := s.Submitter.Inputs(ctx, d, dir)
	if err != nil {
		return Fail, err
	}
	text, err := json.Marshal([]any{Comparable(*d), inputs})
	if err != nil {
		return Fail, err
	}
	d.SourceDigest = fmt.Sprintf("%.16x", sha256.Sum256(text))
	switch {
	case action == Update && d.SourceDigest == was.Digest:
		return Unchanged, nil
	case s.DryRun:
		return action, nil
	}
	return action, s.Submitter.Submit(ctx, d, dir)
}

// Duplicate is the error for a file that defines a DAG which the cluster has from another source.
func Duplicate(file string, other api.DAGSource) error {
	where := "a file that was submitted by itself"
	if other.Source != "" {
		where = other.File + " of the source " + other.Source
	}
	return fmt.Errorf("the DAG %s is defined in both %s and %s: rename one of them", other.DAG, file, where)
}

// Comparable returns a DAG without its start dates, which files often compute from the clock. A start date that was
// edited changes the bundle.
func Comparable(d schedule.DAG) schedule.DAG {
	if d.Bundle != "" {
		d.Schedule.Start, d.Tasks = "", slices.Clone(d.Tasks)
		for i := range d.Tasks {
			d.Tasks[i].Start = time.Time{}
		}
	}
	return d
}

// missing handles the DAGs of the source that no valid file defines.
func (s Sync) missing(ctx context.Context, folder *Folder, dags []api.DAGSource) (changes []Change) {
	files, defined := map[string]Status{}, map[string]Status{}
	for _, f := range folder.Files {
		files[f.Path] = f.Status
		for _, name := range f.Names {
			defined[name] = f.Status
		}
	}
	for _, d := range dags {
		var err error
		action, do := Retire, s.Cluster.RetireDAG
		switch {
		case d.Source != s.Source || defined[d.DAG] == Runs || d.Retired && !s.Prune:
			continue
		case defined[d.DAG] == Broken || files[d.File] == Broken:
			action = Keep
		case !s.Retire:
			continue
		case s.Prune:
			action, do = Remove, s.remove
		}
		if action != Keep && !s.DryRun {
			err = do(ctx, d.DAG)
		}
		changes = append(changes, changeOf(action, d.DAG, d.File, err))
	}
	return changes
}

// remove retires a DAG first, so that it starts no more runs if an active one prevents its removal.
func (s Sync) remove(ctx context.Context, dag string) error {
	if err := s.Cluster.RetireDAG(ctx, dag); err != nil {
		return err
	}
	return s.Cluster.RemoveDAG(ctx, dag)
}

// Upload sends a bundle unless the cluster has it.
func Upload(ctx context.Context, cluster *api.Client, b *bundle.Bundle) error {
	state, err := cluster.DAGBundle(ctx, b.Hash)
	if err != nil || state.Stored {
		return err
	}
	return cluster.UploadDAGBundle(ctx, b.Hash, bytes.NewReader(b.Archive))
}

// Sources returns the sources of a cluster's DAGs by name.
func Sources(ctx context.Context, cluster *api.Client) (map[string]api.DAGSource, error) {
	listed, err := cluster.DAGSources(ctx)
	all := map[string]api.DAGSource{}
	for _, d := range listed.DAGs {
		all[d.DAG] = d
	}
	return all, err
}
