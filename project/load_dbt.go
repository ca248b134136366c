package project

import (
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/dbt"
	"github.com/weirstream/weir/project/lineage"
)

// A dbtProject is what a loader knows of the dbt project that weir.yaml names.
type dbtProject struct {
	changed  time.Time // when its newest file was saved
	manifest *dbt.Manifest
	sources  map[api.Dataset]bool
	tasks    *DAG           // what dbt runs; it is checked, and never submitted
	tables   []api.Resource // that dbt builds
}

// inDBT reports whether a file belongs to the dbt project.
func inDBT(c *config.Config, file string) bool {
	return c.DBT.Value != "" && strings.HasPrefix(file, c.DBT.Value+"/")
}

func (p *dbtProject) note(s source) {
	if info, err := os.Stat(s.Path); err == nil && info.ModTime().After(p.changed) {
		p.changed = info.ModTime()
	}
}

// read gives the loader a job for each materialized view, and the names of the other models' tables.
func (p *dbtProject) read(l *loader) {
	folder := l.Config.DBT
	if folder.Value == "" {
		return
	}
	text, err := os.ReadFile(l.Config.Path(path.Join(folder.Value, dbt.ManifestFile)))
	if !l.Config.Restored {
		text, err = dbt.Compile(l.ctx, l.Config.Path(folder.Value), p.changed)
	}
	if err == nil {
		p.manifest, err = dbt.Parse(text)
	}
	if err != nil {
		l.report(l.Config.Fault(folder.Position, "%v", err))
		return
	}
	p.sources, p.tasks = map[api.Dataset]bool{}, &DAG{Definition: p.manifest.Tasks(), scripts: map[string]source{}}
	for _, n := range p.manifest.Sources {
		p.sources[lineage.Table(n.Table().String())] = true
	}
	for _, id := range slices.Sorted(maps.Keys(p.manifest.Nodes)) {
		n := p.manifest.Nodes[id]
		file, d := path.Join(folder.Value, n.File), lineage.Table(n.Table().String())
		s := source{File: file, Path: l.Config.Path(file), text: []byte(n.Code)}
		switch p.tasks.scripts[id] = s; {
		case n.IsStream():
			job, err := p.manifest.Job(n)
			if s.text = []byte(job); !l.failed(s, err) {
				l.files[jobFile] = append(l.files[jobFile], s)
			}
		case n.Kind != "test" && n.Config.Materialized != "ephemeral":
			l.tables[d] = nil // it exists only once dbt has run
			output := api.Output{Dataset: d, Mode: api.WriteReplace}
			p.tables = append(p.tables, api.Resource{
				Kind: api.TableResource, Name: d.String(), File: file, Outputs: []api.Output{output},
			})
		}
	}
}

// trace finds the lineage of what dbt builds, once the columns of the jobs' tables are known.
func (p *dbtProject) trace(l *loader) {
	if p.tasks == nil {
		return
	}
	outputs, _, _, unknown := lineage.Catalog(l.columnsOf).OfDAG(&p.tasks.Definition)
	for _, text := range unknown {
		l.Warnings = append(l.Warnings, l.Config.Fault(l.Config.DBT.Position, "%s", text))
	}
	for _, r := range p.tables {
		d := r.Outputs[0].Dataset
		if i := slices.IndexFunc(outputs, func(o api.Output) bool { return o.Dataset == d }); i >= 0 {
			r.Outputs[0] = outputs[i]
		}
		if declared, is := l.declared[d]; is && !declared.external {
			l.report(l.Config.Fault(declared.at, "dbt builds %s: move it to external, or remove it here", d))
		}
	}
}
