package project

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/dbt"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/taskmanager/pack"
)

// storedPack is the name under which a snapshot has the pack of a Go job in the job's folder. The sources may need
// modules outside the project, so they could not be built again.
const storedPack = ".stored" + pack.Suffix

// Snapshot returns what Restore needs to load the project again. That is only what the cluster gets anyway in the form
// of jobs, DAGs and the record: it has no samples, no files with secrets, and no values of other environments.
func (p *Project) Snapshot() (api.ProjectFiles, error) {
	l, s := p.loader, &snapshot{project: p, files: map[string]api.ProjectFile{}}
	s.addConfig()
	for _, f := range l.files[strayFile] { // all are in use, as the shared statements of a pipeline are
		if filepath.Ext(f.Path) == ".sql" {
			s.add(f.Path, f.text)
		}
	}
	for _, f := range slices.Concat(l.files[jobFile], l.files[packFile], l.files[dagFile]) {
		s.add(f.Path, f.text)
	}
	for _, f := range l.files[goFolder] {
		s.add(filepath.Join(f.Path, "stored.go"), []byte("func Build(g *stream.Graph)\n")) // by which Load finds the job
		s.copy(filepath.Join(f.Path, storedPack), p.byPath[f.Path].Pack)
	}
	for _, j := range p.byPath {
		for _, path := range j.attached {
			s.add(path, nil)
		}
	}
	for _, name := range l.functions.Files() {
		s.add(p.Config.Path(name), nil)
	}
	if m := l.dbt.manifest; m != nil && s.err == nil {
		var text []byte
		text, s.err = json.Marshal(m)
		s.add(filepath.Join(p.Config.Path(p.Config.DBT.Value), dbt.ManifestFile), text)
	}
	s.addDAGs()
	env := p.Environment
	return api.ProjectFiles{Files: s.files, Params: p.Params, Settings: env.Settings, OpenLineage: env.OpenLineage}, s.err
}

// A snapshot collects files until one fails.
type snapshot struct {
	project *Project
	files   map[string]api.ProjectFile
	size    int64
	err     error
}

// add stores a file with the text that was compiled, or if that is nil with its current content.
func (s *snapshot) add(path string, text []byte) {
	if text == nil {
		s.copy(path, path)
	} else if name, ok := s.admit(path, int64(len(text))); ok {
		info, err := os.Stat(path)
		s.files[name] = api.ProjectFile{Content: text, Executable: err == nil && info.Mode()&0o100 != 0}
	}
}

func (s *snapshot) copy(path, from string) {
	info, err := os.Stat(from)
	if err != nil {
		s.err = err
	} else if name, ok := s.admit(path, info.Size()); ok {
		f := api.ProjectFile{Executable: info.Mode()&0o100 != 0}
		f.Content, s.err = os.ReadFile(from)
		s.files[name] = f
	}
}

// admit returns the name of a file in the snapshot, and whether it is to be stored.
func (s *snapshot) admit(path string, size int64) (string, bool) {
	name, err := filepath.Rel(s.project.Config.Dir, s.project.pathOf(path))
	name = filepath.ToSlash(name)
	if _, stored := s.files[name]; stored || s.err != nil {
		return "", false
	}
	s.size += size
	if err != nil || !fs.ValidPath(name) {
		s.err = fmt.Errorf("%s is outside the project's folder", path)
	} else if s.size > api.MaxProjectFilesBytes {
		s.err = fmt.Errorf("its definitions exceed %d MiB with %s", api.MaxProjectFilesBytes>>20, name)
	}
	return name, s.err == nil
}

func (s *snapshot) addDAGs() {
	c, options, shipped := s.project.Config, s.project.loader.options, map[string]bool{}
	for _, d := range s.project.DAGs {
		s.add(d.Path, d.text)
		for _, script := range d.scripts {
			s.add(script.Path, script.text)
		}
		for name := range d.Definition.Files { // of an Airflow file; others are generated
			path := filepath.Join(filepath.Dir(d.Path), name)
			if _, err := os.Stat(path); err == nil && s.project.loader.used[path] {
				s.add(path, nil)
			}
		}
		if d.Bundle != nil {
			shipped[c.Path(c.DAGFolder(d.File))] = true
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(shipped)) {
		listing, err := bundle.List(dir, bundle.Options{Private: []string{options.Secrets, options.SecretFile}})
		if err != nil {
			s.err = err
			return
		}
		for _, f := range listing.Files {
			s.add(filepath.Join(dir, f.Name), nil)
		}
		for _, o := range listing.Omitted {
			if name := filepath.Base(o.Name); name == ".airflowignore" || name == bundle.IgnoreFile {
				s.add(filepath.Join(dir, o.Name), nil)
			}
		}
	}
}

// addConfig stores weir.yaml without comments, and without the values of its environments.
func (s *snapshot) addConfig() {
	path := s.project.Config.Path(config.FileName)
	var document yaml.Node
	if s.err = yaml.Unmarshal(s.project.Config.Text, &document); s.err != nil {
		return
	}
	top := expanded(document.Content[0])
	for key, environments := range yamlfile.Pairs(top) {
		if key.Value != "environments" {
			continue
		}
		for _, env := range yamlfile.Pairs(environments) {
			var kept []*yaml.Node
			for key, value := range yamlfile.Pairs(env) {
				if !slices.Contains([]string{"parameters", "connections", "channels", "openlineage"}, key.Value) {
					kept = append(kept, key, value)
				}
			}
			env.Content = kept
		}
	}
	var text []byte
	text, s.err = yaml.Marshal(top)
	s.add(path, text)
}

// expanded returns a copy of a node without comments, in which each alias is replaced by its value.
func expanded(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	plain := &yaml.Node{Kind: n.Kind, Style: n.Style &^ yaml.FlowStyle, Tag: n.Tag, Value: n.Value}
	for _, child := range n.Content {
		plain.Content = append(plain.Content, expanded(child))
	}
	return plain
}
