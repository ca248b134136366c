package node

import (
	"context"
	"encoding/json"
	"errors"
	"path"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/taskmanager/process"
)

// Code returns the source files of the definition with a hash. It leaves out the DAG's other files, which may be data
// or credentials.
func (f DAGFolders) Code(ctx context.Context, hash string, def schedule.DAG) (api.DAGCode, error) {
	var submitted int64 // if it is the newest definition
	inUse := false
	f.c.book.Look(func(s *book.State) {
		if kept := s.Definitions[hash]; kept != nil {
			def, inUse = *kept, true // the copy of an archived run has no files
		}
		if d := s.DAGs[def.Name]; d != nil && d.Definition == hash {
			submitted = d.Submitted
		}
	})
	shown := def
	shown.Files = nil
	definition, err := json.Marshal(shown)
	code := api.DAGCode{Definition: definition, Files: []api.DAGFile{}}
	if err != nil || !inUse {
		code.Notes = []string{"The DAG has changed since this run, and the files of that version are no longer kept."}
		return code, err
	}
	scripts, err1 := f.scripts(ctx, &def)
	main, err2 := f.definingFile(ctx, &def, submitted)
	if err := errors.Join(err1, err2); err != nil {
		return code, api.Wrap(api.Internal, f.c.opts.Secrets.HideError(err))
	}
	switch {
	case def.Airflow && len(scripts) > 0: // the tasks of the stand-in run the defining file
	case main.Text != "":
		code.Files = append(code.Files, main)
	default:
		code.Notes = []string{"The cluster does not have the file that defined this version. " +
			"It has that for a folder of DAGs, and for the last apply of a project if that was complete."}
	}
	code.Files = append(code.Files, scripts...)
	return code, nil
}

var scriptExtensions = []string{".sql", ".py", ".sh"}

// scripts returns the shipped source files that are arguments of tasks.
func (f DAGFolders) scripts(ctx context.Context, def *schedule.DAG) (all []api.DAGFile, err error) {
	for _, t := range def.Tasks {
		if t.Process == nil {
			continue
		}
		for _, word := range t.Process.Command {
			name := path.Clean(word)
			if def.Files[name] == "" || !slices.Contains(scriptExtensions, path.Ext(name)) {
				continue
			}
			if i := slices.IndexFunc(all, func(file api.DAGFile) bool { return file.Name == name }); i >= 0 {
				all[i].Tasks = append(all[i].Tasks, t.Name)
				continue
			}
			text, err := objstore.ReadAll(ctx, f.c.store, process.TaskFiles+def.Files[name])
			if err != nil {
				return nil, err
			}
			all = append(all, api.DAGFile{Name: name, Text: string(text), Tasks: []string{t.Name}})
		}
	}
	return all, nil
}

// definingFile finds a DAG's file in its bundle, or in the apply that submitted it at a time. Otherwise it has no text.
func (f DAGFolders) definingFile(ctx context.Context, def *schedule.DAG, submitted int64) (api.DAGFile, error) {
	name := def.SourceFile
	if def.SDK != nil {
		name = def.SDK.File
	}
	if def.Bundle != "" && name != "" {
		archive, _, err := f.c.store.Get(ctx, bundle.Prefix+def.Bundle)
		if err != nil {
			return api.DAGFile{}, err
		}
		defer archive.Close()
		text, err := bundle.ReadFile(archive, def.Bundle, name)
		return api.DAGFile{Name: name, Text: string(text)}, err
	}
	projects, err := f.c.Projects().All(ctx)
	for _, p := range projects {
		i := slices.IndexFunc(p.Resources, func(r api.Resource) bool {
			return r.Kind == api.DAGResource && r.Name == def.Name && r.Submitted.UnixMicro() == submitted
		})
		if i >= 0 && p.Files != "" && p.State == api.Applied && !p.Partial { // or the file may not be the one that runs
			stored, err := f.c.Projects().Files(ctx, p.Name, p.Files)
			name = p.Resources[i].File
			return api.DAGFile{Name: name, Text: string(stored.Files[name].Content)}, err
		}
	}
	return api.DAGFile{}, err
}
