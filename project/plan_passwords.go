package project

import (
	"bytes"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
)

var sqlOption = regexp.MustCompile(`'([\w.-]+)'\s*=\s*'((?:[^']|'')*)'`)

// warnOfPasswords names the credentials that the apply stores with its revision.
func (p *planner) warnOfPasswords() {
	if len(p.Steps) == 0 || p.Environment == config.Dev || p.project.Config.Restored {
		return
	}
	if places := p.project.plainCredentials(); places != nil {
		p.warn("the apply stores credentials in plain text, which you and the admins can read back: write ${secret:NAME} or "+
			"${env:NAME} instead, and change those that were applied: %s", strings.Join(places, ", "))
	}
}

// plainCredentials returns the places of the credentials in plain text, without their values.
func (p *Project) plainCredentials() (places []string) {
	check := func(key, value, where string) {
		if secret.MaskOption(key, value) != value {
			places = append(places, fmt.Sprintf("%s (%s)", key, where))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(p.Environment.Settings)) {
		check(key, p.Environment.Settings[key], config.FileName)
	}
	check("openlineage", p.Environment.OpenLineage, config.FileName)
	for _, key := range slices.Sorted(maps.Keys(p.Params)) {
		check(key, p.Params[key], "a parameter")
	}
	files := p.loader.files
	for _, f := range slices.Concat(files[jobFile], files[dagFile]) {
		f.eachOption(func(key, value string, line int) { check(key, value, fmt.Sprint(f.File, ":", line)) })
	}
	return places
}

// eachOption visits the options of an SQL file, also in comments, or the settings of a YAML file.
func (s source) eachOption(visit func(key, value string, line int)) {
	var walk func(key string, n *yaml.Node)
	walk = func(key string, n *yaml.Node) {
		switch {
		case secret.NamesColumns(key):
		case n.Kind == yaml.ScalarNode:
			visit(key, n.Value, n.Line)
		case n.Kind == yaml.MappingNode:
			for key, value := range yamlfile.Pairs(n) {
				walk(key.Value, value)
			}
		default:
			for _, child := range n.Content {
				walk(key, child)
			}
		}
	}
	var document yaml.Node
	if jobfile.RunsSQL(s.File) {
		for _, at := range sqlOption.FindAllSubmatchIndex(s.text, -1) {
			visit(string(s.text[at[2]:at[3]]), string(s.text[at[4]:at[5]]), 1+bytes.Count(s.text[:at[0]], []byte("\n")))
		}
	} else if path.Ext(s.File) != ".py" && yaml.Unmarshal(s.text, &document) == nil {
		walk("", &document)
	}
}
