package project

import (
	"errors"
	"sync"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/sql/streaming"
)

// A Workspace is the folder of the project that a weir dev runs, as the REST API edits it. It is safe for concurrent use.
type Workspace struct {
	Dir string

	mu      sync.Mutex
	project *Project // the newest that could be read, even with mistakes
	failure error    // of the last apply

	saving sync.Mutex // held from comparing a digest until the file is replaced
}

// Loaded notes what Load has returned, which must not change afterwards. p may be nil.
func (w *Workspace) Loaded(p *Project) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if p != nil {
		w.project = p
	}
}

// Applied notes the outcome of an apply.
func (w *Workspace) Applied(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failure = err
}

// Project returns the newest project that was loaded, or nil. w may be nil.
func (w *Workspace) Project() *Project {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.project
}

// Describe lists the flows that the folder has now.
func (w *Workspace) Describe() (d api.Workspace, err error) {
	f, err := w.open()
	if errors.Is(err, api.Refused) { // the project file has never been valid
		return api.Workspace{Error: err.Error()}, nil
	}
	if err != nil {
		return d, err
	}
	defer f.root.Close()
	d.Project = f.config.Name
	d.Flows, err = f.flows()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failure != nil {
		d.Error = w.failure.Error()
	}
	return d, err
}

// CompileOptions returns what Load gives a job of the project: its parameters, language, functions, and the tables as
// they will be once it is applied. lake has those whose columns the project does not know.
func (p *Project) CompileOptions(lake streaming.Lake) jobfile.Options {
	l := *p.loader
	l.options.Lake = lake
	o := jobfile.Options{Params: p.Params, Tables: knownTables{&l}, Existing: lake}
	return o.In(l.functions)
}

// knownTables says why the project does not have a table, where Load would wait for a job that writes it.
type knownTables struct{ *loader }

func (k knownTables) Table(name string) (*streaming.LakeTable, error) {
	finder := tableFinder{loader: k.loader}
	t, err := finder.Table(name)
	if finder.missing != nil {
		return nil, errors.New(k.whyUnknown(finder.missing[0], nil))
	}
	return t, err
}

// Conflicts returns a fault for each dataset of a job that would keep the project from being applied with its file.
func (p *Project) Conflicts(job string, file api.JobSource, outputs []api.Output) (faults yamlfile.Faults) {
	s, done := source{File: file.File, Path: file.File, text: []byte(file.Text)}, map[api.Dataset]bool{}
	for _, o := range outputs {
		done[o.Dataset] = o.Dataset.Kind == api.TableDataset
		w := p.loader.writers[o.Dataset]
		if w != nil && w.name != "the job "+job && w.sourceOf(o.Dataset).File != file.File && p.loader.isExclusive(o) {
			faults = append(faults, s.fault(spellings(o.Dataset), "%s writes %s already: choose another table", w.name, o.Dataset))
		}
	}
	for _, d := range datasetsOf(outputs) {
		if !done[d] && !p.loader.isKnown(d) {
			faults = append(faults, s.fault(spellings(d), "%s", p.loader.whyUnknown(d, nil)))
		}
		done[d] = true
	}
	return faults
}
