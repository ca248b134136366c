package config

import (
	"path"
	"strings"

	"go.yaml.in/yaml/v3"
)

// AirflowFiles says how the Airflow files of a project are read and run.
type AirflowFiles struct {
	Python  string // the interpreter, here and on task managers; empty for python3
	StandIn bool   // use the stand-in even if that interpreter has Airflow
	Folder  Pinned // see Config.DAGFolder
}

// DAGFolder returns the folder that is shipped with an Airflow file: the configured one if it contains the file, or
// else the top-level folder that does. Both paths are relative to the project and have slashes.
func (c *Config) DAGFolder(file string) string {
	given := c.AirflowFiles.Folder.Value
	if dir := path.Clean(given); given != "" && (dir == "." || strings.HasPrefix(file, dir+"/")) {
		return dir
	}
	if top, _, nested := strings.Cut(file, "/"); nested {
		return top
	}
	return "."
}

// airflow reads the key airflow, which is a version or a mapping.
func (r *reader) airflow(c *Config, n *yaml.Node) {
	version := func(n *yaml.Node) {
		c.Airflow = n.Value
		if n.Value != "2" && n.Value != "3" {
			r.At(n, "airflow is the version whose defaults apply to Airflow files: write 2 or 3")
		}
	}
	if n.Kind != yaml.MappingNode {
		version(n)
		return
	}
	files := &c.AirflowFiles
	r.mapping(n, "airflow", keys{"version": version, "python": r.text(&files.Python), "stand_in": r.flag(&files.StandIn), "folder": r.local(&files.Folder)})
}
