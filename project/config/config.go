// Package config reads weir.yaml, the file that makes a folder a project. docs/reference/projects.md is the manual.
//
// It does not read the project's other files, so every command can afford to call it.
//
// Concurrency: a Config does not change after Read. Durability: none.
package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/schedule"
)

const (
	// FileName is the name of the file at the top of a project.
	FileName = "weir.yaml"
	// Dev is the environment of weir dev, and the default of all commands. No other environment gets its values.
	Dev = "dev"
	// DataFolder is where weir dev keeps its data, below the project's folder.
	DataFolder = "weir-data"
	// AllOthers, under external, stands for each table and topic that the project does not define.
	AllOthers = "*"
)

// A Config is the content of weir.yaml.
type Config struct {
	Dir  string // the project's folder, as it was given
	Name string
	Text []byte // of the file
	// Restored says that Dir has the stored files of an earlier apply.
	Restored bool
	// OnlyPipeline says that Dir has no weir.yaml, but Spark's specification of a pipeline.
	OnlyPipeline bool
	// Language is the default of all SQL in the project.
	Language schedule.Language
	// Freshness is the goal of all outputs of its jobs, or 0.
	Freshness time.Duration
	// StrictCoverage says that an apply must be told to accept each new exception in the coverage of a dataset.
	StrictCoverage bool
	// StrictFindings says that findings about the data count as problems, and so fail weir status.
	StrictFindings bool
	// StrictErasure says that weir erase fails unless the erasure is proved.
	StrictErasure bool
	// AuditBudget is the share of the time in which an audit of the views may run, or 0 for no audit.
	AuditBudget float64
	// Archive is that of the topics which do not set their own.
	Archive *Archive

	Topics   []Topic
	Tables   []Table
	External []Table // what the project uses and does not own; topics are named topic:NAME
	Alerts   []Alert
	Jobs     map[string]Job
	Renamed  map[string]Pinned // the former names of jobs and views
	Python   Python
	DBT      Pinned   // the folder of a dbt project
	Airflow  string   // the version whose defaults apply to Airflow files: "2" or "3"
	Ignore   []Pinned // patterns of files that are not part of the project

	Identities   []Identity
	Unrelated    map[string][]string // by identity, the places whose values only look like it
	AirflowFiles AirflowFiles
	Environments map[string]*Environment // always has Dev
}

// A Position is a place in weir.yaml.
type Position struct{ Line, Column int }

// A Pinned is a text with its place in the file.
type Pinned struct {
	Value string
	Position
}

// An Identity is a column whose values identify people.
type Identity struct {
	Name   string // such as customer
	Column Pinned // DATASET.COLUMN
	Ignore model.Ignore
	Mask   bool // the column names a second party
}

// A Topic is a Kafka topic that the project owns. Its name may end in @CONNECTION.
type Topic struct {
	Name                 Pinned
	Partitions, Replicas int
	Config               map[string]string
	Sample               Pinned // a file with one record per line, which weir dev writes to the empty topic
	SampleKey            string // the field that is their key
	Archive              *Archive
}

// An Archive says whether the raw records of topics are kept in the lake. It is nil where the file does not say.
type Archive struct {
	On        bool
	Retention time.Duration // 0 for forever
}

// A Table is a table of the lake.
type Table struct {
	Name        Pinned
	Columns     []Column // none if its writer decides them
	PartitionBy []string
	Properties  map[string]string
	Shared      bool // several jobs and DAGs may write it
}

// A Column has a type as in the fields of a flow, which ends in ? if it may be null.
type Column struct {
	Name string
	Type Pinned
}

// A Job has the options of a job. Those that are zero have the cluster's defaults.
type Job struct {
	Position
	Parallelism        int
	CheckpointInterval time.Duration
	Autoscale          *model.Autoscale `json:",omitempty"` // so that the digests of other jobs stay
}

// An Alert says who is told of trouble with some jobs and datasets.
type Alert struct {
	On           []Pinned
	RestartLoop  bool
	StaleAfter   time.Duration
	FailedChecks bool
	Findings     bool
	To           []Pinned
}

// Python says where the project's functions are. The paths are relative to the project's folder.
type Python struct {
	Functions    Pinned // a folder with CREATE FUNCTION statements and modules; "functions" by default
	Requirements Pinned // a file for pip; "requirements.txt" by default
}

// An Environment is a place where the project runs.
type Environment struct {
	Position
	Name    string
	Cluster string // REST addresses of job managers, with commas between them; empty for Dev
	TLSCA   string // a file, relative to the project's folder

	Parameters map[string]Pinned
	// Settings has the connections and the alert channels, with the keys of cluster settings.
	Settings    map[string]string
	OpenLineage string
	Freshness   time.Duration // replaces Config.Freshness, unless it is 0

	Topics map[string]Topic // replace options of Config.Topics
	Jobs   map[string]Job   // replace options of Config.Jobs

	Closed bool // the databases and topics that the project declares or writes need a grant
	Grants []Grant
}

// A Grant is as api.Grant.
type Grant struct{ On, Privilege, To string }

// Find returns the project that a folder is in, or nil if it is in none.
func Find(dir string) (*Config, error) {
	if top, found := Locate(dir); found {
		return Read(top)
	}
	return nil, nil
}

// Locate returns the top folder of the project that a folder is in. Outside all others, a folder with Spark's
// specification of a pipeline is one. The folders below it are not in it, since releases have run their files alone.
func Locate(dir string) (top string, found bool) {
	top = dir
	for abs, err := filepath.Abs(dir); err == nil; top, abs = filepath.Join(top, ".."), filepath.Dir(abs) {
		if hasProjectFile(top) {
			return top, true
		}
		if abs == filepath.Dir(abs) {
			break
		}
	}
	if pipelineSpec(dir) != nil {
		return dir, true
	}
	return "", false
}

// IsProject reports whether a folder is the top of a project.
func IsProject(dir string) bool {
	if pipelineSpec(dir) == nil {
		return hasProjectFile(dir)
	}
	top, _ := Locate(dir)
	return top == dir
}

// hasProjectFile does not count a file of that name which configures a job manager, a flow or a DAG.
func hasProjectFile(dir string) bool {
	text, _ := charset.ReadFile(filepath.Join(dir, FileName)) // Read reports a wrong encoding
	// Without its zeros, UTF-16 that has no byte order mark is found too.
	return projectKey.Match(bytes.ReplaceAll(text, []byte{0}, nil))
}

func pipelineSpec(dir string) []byte {
	text, err := charset.ReadFile(filepath.Join(dir, "spark-pipeline.yml"))
	if err != nil {
		text, _ = charset.ReadFile(filepath.Join(dir, "spark-pipeline.yaml"))
	}
	return text
}

var notInName = regexp.MustCompile(`[^A-Za-z0-9_-]+`)

// Read reads the project in a folder. Mistakes in the file are yamlfile.Faults.
func Read(dir string) (*Config, error) {
	text, err := charset.ReadFile(filepath.Join(dir, FileName))
	if spec := pipelineSpec(dir); spec != nil && !projectKey.Match(text) {
		var pipeline struct{ Name string }
		_ = yaml.Unmarshal(spec, &pipeline) // loading the project reports the mistakes
		name := cmp.Or(strings.Trim(notInName.ReplaceAllString(pipeline.Name, "_"), "_-"), "pipeline")
		c, err := Parse(dir, fmt.Appendf(nil, "project: %.64q\nexternal: ['%s']\n", name, AllOthers))
		if err == nil {
			c.OnlyPipeline = true
		}
		return c, err
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s has no %s, so it is not a project: weir init creates one", dir, FileName)
	}
	if err != nil {
		return nil, err
	}
	return Parse(dir, text)
}

// Path returns the path of a file of the project.
func (c *Config) Path(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(c.Dir, name)
}

// Fault returns a mistake at a place in the file.
func (c *Config) Fault(at Position, format string, args ...any) yamlfile.Fault {
	return yamlfile.Fault{File: c.Path(FileName), Line: max(at.Line, 1), Column: max(at.Column, 1), Text: fmt.Sprintf(format, args...)}
}

// Environment returns the environment of a name. The empty name stands for Dev.
func (c *Config) Environment(name string) (*Environment, error) {
	if name == "" {
		name = Dev
	}
	if e := c.Environments[name]; e != nil {
		return e, nil
	}
	names := slices.Sorted(maps.Keys(c.Environments))
	if near := dataflow.Nearest(name, names); near != "" {
		return nil, fmt.Errorf("%s has no environment %q: did you mean %q?", c.Path(FileName), name, near)
	}
	return nil, fmt.Errorf("%s has no environment %q: add it under environments, or use %s",
		c.Path(FileName), name, strings.Join(names, " or "))
}
