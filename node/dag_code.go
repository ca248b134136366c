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

// This file collects the source code of a DAG for display, like Airflow's "Code" view. The code is the file that
// defined the DAG, which comes from a project or from a bundle (the archive of a DAG folder), and the scripts that its
// tasks run.
//
// A reader must not learn a password that they could not read anyway. A task's env, its HTTP request and any program
// may contain one as plain text. So such values are masked in the definition. A file that may contain them is shown
// only to an admin, to the submitter of that version, and to users who can download it among a project's files. SQL
// files are shown to every reader.

// Code returns the source files of the DAG definition with a hash, as far as who may see them. It leaves out the DAG's
// other files, which may be data or credentials. def is used if the cluster no longer has that definition.
func (f DAGFolders) Code(ctx context.Context, who token.Caller, hash string, def schedule.DAG) (api.DAGCode, error) {
	var submitted int64 // the time of the submission; 0 unless this is the newest definition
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
	seesMain := main.Text != "" && who.Role.Allows(token.Submitter) // a submitter can download a project's files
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
	// The tasks of such a DAG run the defining file, so it is already among the scripts.
	case def.Airflow && len(scripts) > 0:
	case main.Text != "":
		// A YAML file has no more than the definition, so it is safe if nothing had to be masked there.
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

// redactDefinition returns a definition without its files, the logins in its URLs and its plain-text env values, which
// include the requests of http tasks. It reports whether it had such logins or values.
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

// scripts returns the submitted source files that the commands of tasks name.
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

// projectFile returns the file of a DAG from the project apply that submitted it at the given time. Without such an
// apply, the file has no text.
func (f DAGFolders) projectFile(ctx context.Context, dag string, submitted int64) (api.DAGFile, error) {
	projects, err := f.s.settings.Store.All(ctx)
	for _, p := range projects {
		i := slices.IndexFunc(p.Resources, func(r api.Resource) bool {
			return r.Kind == api.DAGResource && r.Name == dag && r.Submitted.UnixMicro() == submitted
		})
		// After an incomplete apply, the stored file may not be the one that runs.
		if i >= 0 && p.Files != "" && p.State == api.Applied && !p.Partial {
			stored, err := f.s.settings.Store.Files(ctx, p.Name, p.Files)
			name := p.Resources[i].File
			return api.DAGFile{Name: name, Text: string(stored.Files[name].Content)}, err
		}
	}
	return api.DAGFile{}, err
}
