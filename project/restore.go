package project

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/migrate"
	"github.com/weirstream/weir/project/config"
)

// Previous stands for the last complete apply whose files differ from those of the newest.
const Previous = "previous"

// A Restored is an earlier apply whose files are in a folder again. Load reads them like those of any project.
type Restored struct {
	api.ProjectRevision
	Config  *config.Config // its environment has the values of that apply
	Version Version        // for Plan.Apply, without a user
}

// Restore writes the files of an earlier apply to an empty folder. revision is a number or Previous.
//
// toSign says that the caller will sign them. Any submitter can store files, so a cluster with signers then returns
// only those that one of them has signed.
func Restore(ctx context.Context, cluster *api.Client, project, revision, dir string, toSign bool) (*Restored, error) {
	history, err := cluster.ProjectHistory(ctx, project)
	if err != nil {
		return nil, err
	}
	r, err := findRevision(history.Revisions, revision)
	if err != nil {
		return nil, err
	}
	if r.Files == "" {
		return nil, fmt.Errorf("revision %d has no stored files: "+
			"check out its commit (%s), and run weir apply", r.Revision, cmp.Or(r.Commit, "not recorded"))
	}
	files, err := cluster.ProjectFiles(ctx, project, r.Files, api.ProjectFilesParams{Signed: toSign})
	if err != nil {
		return nil, err
	}
	c, err := unpack(files, r.Environment, dir)
	if err != nil {
		return nil, fmt.Errorf("the files of revision %d cannot be used: %w", r.Revision, err)
	}
	return &Restored{r, c, Version{Commit: r.Commit, Dirty: r.Dirty, Files: r.Files, Restores: r.Revision}}, nil
}

// findRevision looks for a number or for Previous in the history of a project, which begins with the newest record.
func findRevision(history []api.ProjectRevision, revision string) (api.ProjectRevision, error) {
	const cure = "weir status --history lists the revisions"
	if revision != Previous {
		for _, r := range history {
			if strconv.FormatInt(r.Revision, 10) == revision {
				return r, nil
			}
		}
		return api.ProjectRevision{}, fmt.Errorf("%q is neither %s nor a revision that the cluster has: %s",
			revision, Previous, cure)
	}
	complete := func(r api.ProjectRevision) bool { return r.State == api.Applied && !r.Partial }
	newest := history[0]
	if newest.Restores != 0 && !complete(newest) { // repeating the command finishes it, and does not turn around
		return findRevision(history, strconv.FormatInt(newest.Restores, 10))
	}
	// The records after the last one with this state belong to the newest apply, or to rebuilds after it.
	began := slices.IndexFunc(history, func(r api.ProjectRevision) bool { return r.State == api.Applying })
	for _, r := range history[began+1:] {
		if complete(r) && (r.Files == "" || r.Files != history[max(began, 0)].Files) {
			return r, nil
		}
	}
	return api.ProjectRevision{}, fmt.Errorf("no earlier apply with other files has succeeded: %s", cure)
}

func unpack(files api.ProjectFiles, environment, dir string) (*config.Config, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	for name, f := range files.Files {
		mode := fs.FileMode(0o600)
		if f.Executable {
			mode = 0o700
		}
		if filepath.Ext(name) == ".sql" {
			f.Content = []byte(migrate.SQLText(string(f.Content)))
		}
		if err := cmp.Or(root.MkdirAll(filepath.Dir(name), 0o700), root.WriteFile(name, f.Content, mode)); err != nil {
			return nil, err
		}
	}
	c, err := config.Read(dir)
	if err != nil {
		return nil, err
	}
	env, err := c.Environment(environment)
	if err != nil {
		return nil, err
	}
	for name, value := range files.Params {
		env.Parameters[name] = config.Pinned{Value: value}
	}
	maps.Copy(env.Settings, files.Settings)
	env.OpenLineage, c.Restored = files.OpenLineage, true
	for i := range c.Topics {
		c.Topics[i].Sample = config.Pinned{}
	}
	for _, folder := range []config.Pinned{c.Python.Functions, c.AirflowFiles.Folder} { // they may have no files
		if err := root.MkdirAll(filepath.Clean(folder.Value), 0o700); err != nil {
			return nil, err
		}
	}
	return c, nil
}
