package web

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

func (s *server) compileJob(r *http.Request, in api.CompileRequest) (out api.CompiledJob, err error) {
	if err := checkSource(r, in.JobSource); err != nil {
		return out, err
	}
	if in.Text, err = s.unmask(in.File, in.Text); err != nil {
		return api.CompiledJob{Faults: jobfile.Faults(in.File, err)}, nil
	}
	if in.DryRun {
		note(r, "dry_run", "true")
	} else if s.cluster.RequiresSignatures() {
		return out, api.Errorf(api.Refused, "this cluster runs only signed packs, and has no key to sign one: save the text, then use weir build --sign KEY and weir run")
	}
	if err := s.authoring.compilations.enter(maxCompilations, "compilations"); err != nil {
		return out, err
	}
	defer s.authoring.compilations.leave()
	err = s.within(r, readTimeout, func(ctx context.Context) error {
		o, err := s.inProject(ctx, in, s.compileOptions(ctx, in.Params))
		if err != nil {
			return err
		}
		d, err := jobfile.Compile(ctx, builtin.Connectors(), in.File, []byte(in.Text), o)
		if err == nil {
			out, err = s.examine(d, in)
		}
		if err != nil {
			out = api.CompiledJob{Faults: jobfile.Faults(in.File, err)}
		}
		if err != nil || in.DryRun || ctx.Err() != nil {
			return ctx.Err()
		}
		out.Pack, err = s.authoring.packs.add(uploads(s.Uploads), d)
		return err
	})
	for i, f := range out.Faults {
		out.Faults[i].Message = s.cluster.Secrets().Hide(f.Message)
	}
	return out, err
}

// compileOptions returns the surroundings of a text that the caller of ctx has sent.
func (s *server) compileOptions(ctx context.Context, params map[string]string) jobfile.Options {
	o := jobfile.Options{Tables: sqljob.TablesOf(ctx, builtin.Openers(), func(context.Context) (string, error) { return s.cluster.Lake() })}
	if p := s.Workspace.Project(); p != nil {
		o = p.CompileOptions(o.Tables)
	}
	access := s.cluster.Access.LakeAccess(ctx)
	access.OnlyLake = s.cluster.RequiresSignatures()
	o.Params, o.Tables, o.ReadFile = s.withProjectParams(params), access.Tables(ctx, o.Tables), jobfile.FilesWithin(s.workspaceDir())
	return o
}

// examine describes a job. Its error is a mistake that compiling does not find.
func (s *server) examine(d jobfile.Definition, in api.CompileRequest) (out api.CompiledJob, err error) {
	out = api.CompiledJob{Name: d.Pipeline(), Params: d.Given(s.withProjectParams(in.Params))}
	for _, name := range slices.Sorted(maps.Keys(in.Params)) {
		if _, ok := out.Params[name]; !ok {
			return out, fmt.Errorf("%s has no parameter %.200q", in.File, name)
		}
	}
	if err := checkRunnable(d, out.Params, in.DryRun); err != nil {
		return out, err
	}
	parts, err := d.Explain(out.Params)
	if err != nil {
		return out, err
	}
	outputs, err := lineage.OfJob(d, out.Params)
	for _, o := range outputs {
		out.Writes = append(out.Writes, o.Dataset)
		for _, input := range o.Inputs {
			out.Reads = append(out.Reads, input.Dataset)
		}
	}
	slices.SortFunc(out.Reads, api.Dataset.Compare)
	out.Reads, out.Verdict = slices.Compact(out.Reads), flowjob.Verdict(parts)
	warnings := []error{d.Warnings()}
	if f, ok := d.(*flowjob.Flow); ok { // the tests of an SQL job are in another file
		_, inTests := f.Cases()
		warnings = append(warnings, inTests)
	}
	if p := s.Workspace.Project(); p != nil {
		conflicts := p.Conflicts(out.Name, in.JobSource, outputs)
		warnings, out.BreaksProject = append(warnings, conflicts), len(conflicts) > 0
	}
	out.Warnings = jobfile.Faults(in.File, warnings...)
	return out, err
}

// checkRunnable builds a job. A view with a schedule is a DAG, which is valid in a file but has no place in a pack.
func checkRunnable(d jobfile.Definition, params map[string]string, dryRun bool) error {
	if job, ok := d.(*sqljob.Job); ok {
		refreshes, err := job.Refreshes(job.Name)
		if err != nil || dryRun && len(refreshes) > 0 {
			return err
		}
		var views []string
		for _, r := range refreshes {
			views = append(views, r.View)
		}
		if views != nil {
			return fmt.Errorf("a pack cannot hold the schedule of %s: submit the file with weir run, or save it in a project", strings.Join(views, ", "))
		}
	}
	_, err := d.Build(params)
	return err
}

// maxCompiledPacks is how many packs of CompileJob can wait for their request.
const maxCompiledPacks = 100

// compiledPacks are the newest uploads that CompileJob has made. Most have been consumed.
type compiledPacks struct {
	mu    sync.Mutex
	paths [maxCompiledPacks]string
	next  int
}

// add makes the pack of a job, and removes the oldest one.
func (p *compiledPacks) add(dir uploads, d jobfile.Definition) (string, error) {
	upload, err := dir.add(nil, strings.NewReader("")) // for its name
	if err != nil {
		return "", err
	}
	if err := jobfile.Pack(d, upload.Pack, ""); err != nil {
		dir.remove(upload.Pack)
		return "", err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	dir.remove(p.paths[p.next])
	p.paths[p.next], p.next = upload.Pack, (p.next+1)%maxCompiledPacks
	return upload.Pack, nil
}
