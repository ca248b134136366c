package node

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/taskmanager/process"
)

// Code returns the source files of the definition with a hash. It leaves out the DAG's other files, which may be data
// or credentials.
//
// A task's env and HTTP request may have passwords as plain text, and so may any program. A file that can have them
// is shown only to an admin, to whoever submitted this version, and to those who can get it among a project's files.
func (f DAGFolders) Code(ctx context.Context, who token.Caller, hash string, def schedule.DAG) (api.DAGCode, error) {
	var submitted int64 // if it is the newest definition
	inUse, seesAll := false, who.Role.Allows(token.Admin)
	f.s.book.Look(func(state *book.State) {
		kept := state.Definitions[hash]
		if kept != nil {
			def, inUse = *kept, true // the copy of an archived run has no files
		}
		d := state.DAGs[def.Name]
		if d != nil && d.Definition == hash {
			submitted, seesAll = d.Submitted, seesAll || d.By == who.Reference()
		}
	})
	shown, hasValues := redactDefinition(def)
	definition, err := json.Marshal(shown)
	code := api.DAGCode{Definition: definition, Files: []api.DAGFile{}}
	if err != nil || !inUse {
		code.Notes = []string{"The DAG has changed since this run, and the files of that version are no longer kept."}
		return code, err
	}
	scripts, err1 := f.scripts(ctx, &def)
	main, err2 := f.projectFile(ctx, def.Name, submitted)
	seesMain := main.Text != "" && who.Role.Allows(token.Submitter)
	if err2 == nil && main.Text == "" {
		main, err2 = f.bundleFile(ctx, &def)
	}
	if err := errors.Join(err1, err2); err != nil {
		return code, api.Wrap(api.Internal, f.s.opts.Secrets.HideError(err))
	}
	var withheld []string
	add := func(file api.DAGFile, allowed bool) {
		if seesAll || allowed || path.Ext(file.Name) == ".sql" {
			code.Files = append(code.Files, file)
		} else {
			withheld = append(withheld, file.Name)
		}
	}
	switch ext := path.Ext(main.Name); {
	case def.Airflow && len(scripts) > 0: // the tasks of the stand-in run the defining file
	case main.Text != "":
		add(main, seesMain || !hasValues && (ext == ".yaml" || ext == ".yml"))
	default:
		code.Notes = []string{"The cluster does not have the file that defined this version. " +
			"It has that for a folder of DAGs, and for the last apply of a project if that was complete."}
	}
	for _, script := range scripts {
		add(script, false)
	}
	if withheld != nil {
		code.Notes = append(code.Notes, "Files that may hold passwords are hidden: "+strings.Join(withheld, ", ")+
			". An admin can read them, and so can whoever submitted the DAG.")
	}
	return code, nil
}

// onlyReferences matches a value such as ${run:day} or Bearer ${secret:api}.
var onlyReferences = regexp.MustCompile(`^(Bearer |Basic )?(\$\{\w+(:\w[\w.-]*\??)?\})*$`)

// redactDefinition returns a definition without its files and its plain-text env values, which include the requests of
// http tasks. It reports whether it had such values.
func redactDefinition(def schedule.DAG) (_ schedule.DAG, had bool) {
	def.Files, def.Bundle = nil, "" // whoever knows a bundle's hash can submit a DAG that reads it
	def.Tasks = slices.Clone(def.Tasks)
	for i, t := range def.Tasks {
		if t.Wait != nil {
			wait := *t.Wait
			wait.File = secret.WithoutLogin(wait.File)
			def.Tasks[i].Wait, had = &wait, had || wait.File != t.Wait.File
		}
		if t.Process == nil {
			continue
		}
		env := maps.Clone(t.Process.Env)
		for name, value := range env {
			if name != "WEIR_HTTP_METHOD" && !secret.IsReference(value) && !onlyReferences.MatchString(value) {
				env[name], had = "[hidden]", true
			}
		}
		def.Tasks[i].Process = &schedule.Process{Command: t.Process.Command, Env: env}
	}
	return def, had
}

var scriptExtensions = []string{".sql", ".py", ".sh"}

// scripts returns the shipped source files that the commands of tasks name.
func (f DAGFolders) scripts(ctx context.Context, def *schedule.DAG) (all []api.DAGFile, err error) {
	for _, t := range def.Tasks {
		if t.Process == nil {
			continue
		}
		inShell := strings.FieldsFunc(t.Does(), func(c rune) bool { return strings.ContainsRune(" \t\n;|&<>()'\"", c) })
		for _, word := range slices.Concat(t.Process.Command, inShell) {
			name := path.Clean(word)
			if def.Files[name] == "" || !slices.Contains(scriptExtensions, path.Ext(name)) {
				continue
			}
			i := slices.IndexFunc(all, func(file api.DAGFile) bool { return file.Name == name })
			if i >= 0 {
				all[i].Tasks = slices.Compact(append(all[i].Tasks, t.Name))
				continue
			}
			text, err := objstore.ReadAll(ctx, f.s.store, process.TaskFiles+def.Files[name])
			if err != nil {
				return nil, err
			}
			all = append(all, api.DAGFile{Name: name, Text: string(text), Tasks: []string{t.Name}})
		}
	}
	return all, nil
}

// bundleFile returns the file of a DAG from its bundle. Without a bundle, the file has no text.
func (f DAGFolders) bundleFile(ctx context.Context, def *schedule.DAG) (api.DAGFile, error) {
	name := def.SourceFile
	if def.SDK != nil {
		name = def.SDK.File
	}
	if def.Bundle == "" || name == "" {
		return api.DAGFile{}, nil
	}
	archive, _, err := f.s.store.Get(ctx, bundle.Prefix+def.Bundle)
	if err != nil {
		return api.DAGFile{}, err
	}
	defer archive.Close()
	text, err := bundle.ReadFile(archive, def.Bundle, name)
	return api.DAGFile{Name: name, Text: string(text)}, err
}

// projectFile returns the file of a DAG from the apply that submitted it at a time. Without one, the file has no text.
func (f DAGFolders) projectFile(ctx context.Context, dag string, submitted int64) (api.DAGFile, error) {
	projects, err := f.s.settings.Store.All(ctx)
	for _, p := range projects {
		i := slices.IndexFunc(p.Resources, func(r api.Resource) bool {
			return r.Kind == api.DAGResource && r.Name == dag && r.Submitted.UnixMicro() == submitted
		})
		if i >= 0 && p.Files != "" && p.State == api.Applied && !p.Partial { // or the file may not be the one that runs
			stored, err := f.s.settings.Store.Files(ctx, p.Name, p.Files)
			name := p.Resources[i].File
			return api.DAGFile{Name: name, Text: string(stored.Files[name].Content)}, err
		}
	}
	return api.DAGFile{}, err
}
