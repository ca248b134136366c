package pypipeline

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/options"
)

// A Pipeline is some files with the settings that they share: those of one specification, or all others of a project.
type Pipeline struct {
	Files  []string          `json:"files"` // those in Python, relative to the project's folder
	Schema string            `json:"schema"`
	Conf   map[string]string `json:"-"`
	Spec   string            `json:"-"` // the file of its specification, if it has one

	patterns []string
}

// New returns a pipeline without files. schema may be empty.
func New(schema string) *Pipeline {
	return &Pipeline{Schema: cmp.Or(schema, "default"), Conf: map[string]string{}}
}

// ReadSpec reads Spark's specification of a pipeline, in a file of the project. Its storage is not used, because the
// cluster has its own for checkpoints, and neither is its catalog.
func ReadSpec(file string, text []byte) (*Pipeline, error) {
	var spec struct {
		Name, Storage, Catalog, Database, Schema string
		Configuration                            map[string]string
		Libraries                                []struct{ Glob struct{ Include string } }
	}
	decoder := yaml.NewDecoder(strings.NewReader(string(text)))
	decoder.KnownFields(true)
	if err := decoder.Decode(&spec); err != nil {
		return nil, fmt.Errorf("this is no valid specification of a Spark pipeline: %w", err)
	}
	p := New(cmp.Or(spec.Database, spec.Schema))
	p.Spec = file
	maps.Copy(p.Conf, spec.Configuration)
	for _, library := range spec.Libraries {
		p.patterns = append(p.patterns, path.Join(path.Dir(file), library.Glob.Include))
	}
	return p, nil
}

// Includes reports whether the specification names a file of the project.
func (p *Pipeline) Includes(file string) bool {
	return slices.ContainsFunc(p.patterns, func(pattern string) bool { return matches(pattern, file) })
}

// Unmatched returns the patterns of its libraries that name none of some files.
func (p *Pipeline) Unmatched(files []string) []string {
	return slices.DeleteFunc(slices.Clone(p.patterns), func(pattern string) bool {
		return slices.ContainsFunc(files, func(file string) bool { return matches(pattern, file) })
	})
}

// matches takes a pattern as Spark does: a path, or a folder with /** behind it.
func matches(pattern, file string) bool {
	folder, recursive := strings.CutSuffix(pattern, "**")
	return pattern == file || recursive && strings.HasPrefix(file, folder)
}

// Use returns the statement that chooses the pipeline's schema.
func (p *Pipeline) Use() string {
	return "USE SCHEMA `" + strings.ReplaceAll(p.Schema, "`", "``") + "`;"
}

// Settings returns the statements that follow each file of the pipeline.
//
// A setting that changes results is passed on, and the compiler applies or refuses it. Any other is a parameter.
func (p *Pipeline) Settings() string {
	all := map[string]string{"sql.syntax": "pipeline"}
	if p.patterns != nil {
		all["parameter.pipelines.schema"] = p.Schema
	}
	for key, value := range p.Conf {
		known, _ := new(dialect.Settings).Set(key, value)
		switch {
		case known || options.Find(options.Session, options.Session, key, value).Effect == options.Refused:
			all[key] = value
		case p.patterns != nil && !strings.HasPrefix(key, "spark."):
			all["parameter."+key] = value
		}
	}
	text := "\n;"
	for _, key := range slices.Sorted(maps.Keys(all)) {
		text += "SET " + syntax.QuoteString(key, syntax.Spark) + " = " + syntax.QuoteString(all[key], syntax.Spark) + ";"
	}
	return text
}

// Ignored returns the settings on which Spark would act, and which have no effect here.
func (p *Pipeline) Ignored() (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(p.Conf)) {
		known, _ := new(dialect.Settings).Set(key, p.Conf[key])
		effect := options.Find(options.Session, options.Session, key, p.Conf[key]).Effect
		if !known && options.Fixed[key] != p.Conf[key] && (effect == options.Obeyed || effect == options.Warned) {
			keys = append(keys, key)
		}
	}
	return keys
}
