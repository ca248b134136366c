package project

import (
	"bytes"
	"errors"
	"path/filepath"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/flow/flowjob"
)

// The pack of a job depends on the release that has compiled it, so another checksum does not mean that its author has
// changed anything. The functions here compare what the author wrote.

// runsSameFlow reports whether the cluster's job is a flow with the same text, files and defaults.
func (p *jobPlanner) runsSameFlow(running *api.Job, j *Job) bool {
	f, isFlow := j.Definition.(*flowjob.Flow)
	if !isFlow {
		return false
	}
	stored, err := ask[[]byte](p.facts, question{About: aboutText, Name: string(running.ID)})
	p.facts.guessing = p.facts.guessing || errors.Is(err, errOpen)
	if j.alias() != "" { // as in isRenamedFlow
		stored = flowName.ReplaceAll(stored, []byte("${1}"+j.nameInFile))
	}
	return err == nil && f.Repeats(stored)
}

// wasApplied reports whether the last apply had a job's file, with the same functions, language and parameters. It is
// for a job that has finished so long ago that the cluster no longer has its pack.
func (p *jobPlanner) wasApplied(j *Job) bool {
	if j.Definition == nil || p.before.Files == "" || p.before.State != api.Applied || p.before.Partial ||
		changesOfSQL(p.before.SQL, new(p.project.SQL())) != nil {
		return false
	}
	before, err := ask[api.ProjectFiles](p.facts, question{About: aboutFiles, Name: p.before.Files})
	p.facts.guessing = p.facts.guessing || errors.Is(err, errOpen)
	now, nowErr := p.project.Snapshot()
	if err != nil || nowErr != nil {
		return false
	}
	for name, value := range j.Params {
		if was, ok := before.Params[name]; !ok || was != value {
			return false
		}
	}
	for name := range before.Params {
		_, declared := j.declared[name]
		if _, given := j.Params[name]; declared && !given {
			return false
		}
	}
	paths := slices.Concat([]string{j.Path}, j.attached)
	for _, f := range p.project.loader.files[strayFile] { // such as the shared statements of a pipeline
		paths = append(paths, f.Path)
	}
	for _, name := range p.project.loader.functions.Files() {
		paths = append(paths, p.project.Config.Path(name))
	}
	return !slices.ContainsFunc(paths, func(path string) bool {
		name, err := filepath.Rel(p.project.Config.Dir, p.project.pathOf(path))
		name = filepath.ToSlash(name)
		return err != nil || !bytes.Equal(before.Files[name].Content, now.Files[name].Content)
	})
}
