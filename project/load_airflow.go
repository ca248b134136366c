package project

import (
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/dagfolder"
	"github.com/weirstream/weir/schedule/dagfile"
)

// AirflowOptions returns the options with which a project's Airflow files are read.
func AirflowOptions(c *config.Config) dagfile.Options {
	python := c.AirflowFiles.Python
	if strings.Contains(python, "/") && !filepath.IsAbs(python) {
		python = c.Dir + "/" + python // not cleaned, so that it stays a path
	}
	return dagfile.Options{Python: python, Airflow2: c.Airflow == "2", StandIn: c.AirflowFiles.StandIn}
}

// readAirflow reads the Airflow files, all those of one DAG folder together.
func (l *loader) readAirflow() {
	if given := l.Config.AirflowFiles.Folder; given.Value != "" {
		if info, err := os.Stat(l.Config.Path(given.Value)); err != nil || !info.IsDir() {
			l.report(l.Config.Fault(given.Position, "the project has no folder %s", given.Value))
		}
	}
	folders := map[string][]source{}
	for _, s := range slices.Concat(l.files[airflowFile], l.files[strayFile], l.files[unknownFile]) {
		dir := l.Config.DAGFolder(s.File)
		folders[dir] = append(folders[dir], s)
	}
	for _, dir := range slices.Sorted(maps.Keys(folders)) {
		l.readDAGFolder(dir, folders[dir])
	}
}

// readDAGFolder reads the Airflow files among those of a folder that define no job and no DAG in YAML.
func (l *loader) readDAGFolder(dir string, files []source) {
	candidates, names := l.airflowCandidates(dir, files)
	if len(candidates) == 0 {
		return
	}
	if l.options.Airflow == nil { // a fault and not a broken file, so that SkipBroken cannot drop the DAGs
		l.report(candidates[0].fault(nil, "this program cannot read Airflow files: load the project with weir"))
		return
	}
	options := AirflowOptions(l.Config)
	options.Secrets = l.options.Secrets
	result, err := l.options.Airflow.Read(l.ctx, options, l.Config.Path(dir), names, l.options.SecretFile)
	if l.failed(candidates[0], err) {
		return
	}
	l.warn(candidates[0], result.Warnings)
	hasDAGs := false
	for i, f := range result.Files {
		l.warn(candidates[i], slices.Concat(f.Warnings, f.Notes))
		hasDAGs = hasDAGs || f.Err != nil || len(f.DAGs) > 0
		for j := 0; f.Err == nil && j < len(f.DAGs); j++ {
			for name := range f.DAGs[j].Files {
				l.used[filepath.Join(filepath.Dir(candidates[i].Path), name)] = true
			}
			l.addDAG(&DAG{source: candidates[i], Definition: f.DAGs[j], Bundle: result.Bundle})
		}
	}
	for i, f := range result.Files {
		// A module that a DAG of the stand-in imports need not be importable by itself.
		if s := candidates[i]; f.Err != nil && (!l.used[s.Path] || airflowDAG.Match(s.text)) {
			l.Broken = append(l.Broken, s.fault(nil, "%v", f.Err))
		}
	}
	for _, s := range files { // helper modules, templates and configuration
		l.used[s.Path] = l.used[s.Path] || hasDAGs && result.Bundle != nil
	}
}

// airflowCandidates returns the files that Airflow would import, and their names in the folder.
func (l *loader) airflowCandidates(dir string, files []source) (candidates []source, names []string) {
	ignore := dagfolder.NewAirflowIgnore(l.Config.Path(dir), l.Config.Airflow == "2")
	for _, s := range files {
		isScript := l.used[s.Path] && !airflowDAG.Match(s.text) // of a DAG in YAML; importing it would run it
		if path.Ext(s.File) != ".py" || !dagfile.MightDefineDAG(s.text) || isScript {
			continue
		}
		name := strings.TrimPrefix(s.File, dir+"/")
		ignored, err := ignore.Matches(name)
		if l.failed(s, err) || ignored {
			l.used[s.Path] = true
			continue
		}
		candidates, names = append(candidates, s), append(names, name)
	}
	return candidates, names
}

func (l *loader) warn(s source, texts []string) {
	for _, text := range texts {
		l.Warnings = append(l.Warnings, s.fault(nil, "%s", text))
	}
}
