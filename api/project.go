package api

import (
	"cmp"
	"slices"
	"time"
)

// A Project is the record of one apply: what a project owns on a cluster, and what that reads and writes.
type Project struct {
	Name        string `json:"project" required:"true"`
	Environment string `json:"environment" required:"true"`
	Revision    int64  `json:"revision" doc:"In a request, the revision that is replaced, or 0 for the first."`

	State  ApplyState `json:"state"`
	Commit string     `json:"commit,omitempty" doc:"The git commit of the project's folder."`
	Dirty  bool       `json:"dirty,omitempty" doc:"The folder had changes that are not in the commit."`
	User   string     `json:"user,omitempty" doc:"Who ran the command, as the client says."`
	By     string     `json:"applied_by,omitempty" doc:"The name of the token. The server sets it."`
	At     time.Time  `json:"applied,omitzero" doc:"The server sets it."`

	Apply string `json:"apply,omitempty" doc:"The id of the apply, if the leader runs it. The server sets it."`

	Files    string `json:"files,omitempty" doc:"The hash of the stored files of the apply."`
	Partial  bool   `json:"partial,omitempty" doc:"The apply left out some changes of those files."`
	Restores int64  `json:"restores,omitempty" doc:"The revision to which the apply went back."`

	Resources []Resource `json:"resources" doc:"In the order of their dependencies."`
	// Settings are the project's connections and alert channels, with the keys of cluster settings.
	Settings    map[string]string `json:"settings,omitempty"`
	SettingsBy  string            `json:"settings_by,omitempty" doc:"Who gave their credentials, if not applied_by. The server sets it."`
	Alerts      []AlertRule       `json:"alerts,omitempty"`
	OpenLineage string            `json:"openlineage,omitempty" doc:"The URL that gets OpenLineage events."`
	Rebuilds    []Rebuild         `json:"rebuilds,omitempty" doc:"Those that have not finished, in the order of their dependencies."`
	// Writers outlasts the jobs, because their rows do.
	Writers map[string]string `json:"writers,omitempty" doc:"For each table and topic that a job of the project has written, the last such job."`
	// Views and Pipelines outlast them too.
	Views     []ViewPlacement   `json:"views,omitempty" doc:"The views that were renamed, moved or removed."`
	Pipelines map[string]string `json:"pipelines,omitempty" doc:"The pipeline of each name that a job was renamed to."`

	Waiting []Wait `json:"waiting,omitempty" doc:"The jobs that cannot follow the change of a table before their step."`

	SQL *ProjectSQL `json:"sql,omitempty" doc:"Only if the project has a dialect, a time zone or SQL functions."`

	Indexed bool `json:"indexed,omitempty" doc:"The catalog may have indexes that the project owns."`

	Checks ProjectChecks `json:"checks,omitzero"`

	Unrelated map[string][]string `json:"unrelated,omitempty" doc:"By identity, the places whose values only look like it."`

	Identities []IdentityColumn `json:"identities,omitempty" doc:"The columns that identify people."`
	Erases     bool             `json:"erases,omitempty" doc:"It has had identities. A request without this keeps them as they are."`
	Granted    bool             `json:"granted,omitempty" doc:"The catalog may have grants that the project has declared."`
}

// ProjectChecks says how a project wants its data checked. The zero value is the behaviour of earlier releases.
type ProjectChecks struct {
	StrictFindings bool    `json:"strict_findings,omitempty" doc:"Findings about the data also count as problems."`
	StrictErasure  bool    `json:"strict_erasure,omitempty" doc:"An erasure that is not proved makes weir erase fail."`
	AuditBudget    float64 `json:"audit_budget,omitempty" doc:"The share of the time in which an audit of its views may run."`
}

// A Wait says that a job is suspended when a table changes, until an apply upgrades it.
type Wait struct {
	Job      string `json:"job"`
	Table    string `json:"table"`
	Replaced bool   `json:"replaced,omitempty" doc:"The rows of the table are replaced."`

	Renamed map[string]string `json:"renamed,omitempty" doc:"The new names of columns by their old ones, in lower case."`
}

// SettingsOwner returns the user who gets back the plain-text credentials in the settings.
func (p *Project) SettingsOwner() string {
	if p.SettingsBy != "" {
		return p.SettingsBy
	}
	return p.By
}

// Waits reports whether a job is among Waiting.
func (p *Project) Waits(job string) bool {
	return slices.ContainsFunc(p.Waiting, func(w Wait) bool { return w.Job == job })
}

// IsBeingApplied reports whether the leader is running an apply of the project.
func (p *Project) IsBeingApplied() bool { return p.State == Applying && p.Apply != "" }

// ProjectSQL is what a project gives to the statements that are sent to its cluster.
type ProjectSQL struct {
	Dialect   string            `json:"dialect,omitempty" enum:"duckdb,spark,flink"`
	NonANSI   bool              `json:"non_ansi,omitempty"`
	TimeZone  string            `json:"time_zone,omitempty"`
	Params    map[string]string `json:"params,omitempty"`
	Functions map[string]string `json:"functions,omitempty" doc:"The script of each SQL function."`
	Python    []string          `json:"python_functions,omitempty" doc:"Only their names."`

	TimeTravel time.Duration `json:"time_travel_ns,omitempty" doc:"How long old versions of its views stay readable."`
}

// An ApplyState says how far an apply has got.
type ApplyState string

// The states of an apply. One that was interrupted stays Applying.
const (
	Applying    ApplyState = "applying"
	Applied     ApplyState = "applied"
	ApplyFailed ApplyState = "failed"
)

// A ResourceKind says what a Resource is.
type ResourceKind string

// The kinds of resources.
const (
	TopicResource ResourceKind = "topic"
	TableResource ResourceKind = "table"
	JobResource   ResourceKind = "job"
	DAGResource   ResourceKind = "dag"
)

// A Resource is something that a project owns. The name of a topic or a table is that of Dataset.String.
type Resource struct {
	Kind ResourceKind `json:"kind" required:"true"`
	Name string       `json:"name" required:"true"`
	File string       `json:"file,omitempty" doc:"Relative to the project's folder."`

	Alias string `json:"alias,omitempty" doc:"Of a renamed job: the name in its file. Its pipeline keeps the first name."`

	Digest    string    `json:"digest,omitempty" doc:"Identifies the definition that was applied. It is missing until then."`
	Submitted time.Time `json:"submitted,omitzero" doc:"Of a DAG: when the cluster got that definition."`

	Outputs []Output `json:"outputs,omitempty" doc:"What a job or a DAG writes."`
	Checks  []Check  `json:"checks,omitempty" doc:"The data checks of a DAG."`
}

// A Dataset is something that jobs and tasks read or write. Equal datasets are the same one.
type Dataset struct {
	Kind       string `json:"kind" required:"true" doc:"table for a table of the lake, topic for Kafka, or the kind that a connector gives it."`
	Name       string `json:"name" required:"true" doc:"A table has its name in SQL, such as gold.carts, or else its URL."`
	Connection string `json:"connection,omitempty" doc:"It is missing for the lake and for the Kafka connection default."`
}

// The kinds of datasets that a project can own.
const (
	TableDataset = "table"
	TopicDataset = "topic"
)

// String returns the name by which people know a dataset: gold.carts, topic:orders or topic:orders@eu.
func (d Dataset) String() string {
	name := d.Name
	if d.Connection != "" {
		name += "@" + d.Connection
	}
	if d.Kind == TableDataset {
		return name
	}
	return d.Kind + ":" + name
}

// Compare orders datasets.
func (d Dataset) Compare(other Dataset) int {
	return cmp.Or(cmp.Compare(d.Kind, other.Kind), cmp.Compare(d.Name, other.Name), cmp.Compare(d.Connection, other.Connection))
}

// An Output is a dataset that a job or a task writes, with those that its rows come from.
type Output struct {
	Dataset Dataset   `json:"dataset"`
	Mode    WriteMode `json:"mode"`
	Task    string    `json:"task,omitempty" doc:"The task of a DAG."`
	Inputs  []Input   `json:"inputs,omitempty"`
	// Columns is missing where they are not known, as for a Go job.
	Columns []ColumnLineage `json:"columns,omitempty"`

	Freshness time.Duration `json:"freshness_ns,omitempty" doc:"Its freshness goal, or that of its project."`
}

// A WriteMode says how an Output is written.
type WriteMode string

// The modes of outputs.
const (
	WriteView        WriteMode = "view"         // a materialized view that a job keeps up to date
	WriteAppend      WriteMode = "append"       // rows are added
	WriteChange      WriteMode = "change"       // rows are also updated or deleted
	WriteReplace     WriteMode = "replace"      // each run of a task replaces all rows
	WritePartitions  WriteMode = "partitions"   // each run of a task replaces some partitions
	WriteDeadLetters WriteMode = "dead letters" // the dead-letter queue of a job
)

// An Input is a dataset that an Output is computed from.
type Input struct {
	Dataset     Dataset `json:"dataset"`
	AppendsOnly bool    `json:"appends_only,omitempty" doc:"The job cannot read on when the rows of this table are replaced."`
	Lookup      bool    `json:"lookup,omitempty" doc:"It is only looked up. Set only in projects with a freshness goal."`
}

// A ColumnLineage says which columns the values of an output's column are computed from.
type ColumnLineage struct {
	Name string      `json:"name"`
	Type string      `json:"type,omitempty"`
	From []ColumnRef `json:"from,omitempty"`
	Copy bool        `json:"copy,omitempty" doc:"A task copies the values unchanged. Set only in projects with identities."`
}

// A ColumnRef names a column of a dataset.
type ColumnRef struct {
	Dataset Dataset `json:"dataset"`
	Column  string  `json:"column"`
}

// A Check is a task of a DAG that tests the rows of a table.
type Check struct {
	Task    string  `json:"task"`
	Dataset Dataset `json:"dataset"`
}

// An AlertRule says who is told of trouble with some jobs and datasets.
type AlertRule struct {
	Jobs     []string  `json:"jobs,omitempty"`
	Datasets []Dataset `json:"datasets,omitempty"`

	RestartLoop  bool          `json:"restart_loop,omitempty" doc:"A job, or one that writes a dataset, keeps restarting, has failed, or runs with a problem."`
	StaleAfter   time.Duration `json:"stale_after_ns,omitempty" doc:"A dataset, or one that a job writes, has had no new rows for so long."`
	FailedChecks bool          `json:"failed_checks,omitempty" doc:"A data check of a dataset fails."`
	Findings     bool          `json:"findings,omitempty" doc:"A finding names or reaches a dataset, or one that a job writes."`

	To []string `json:"to" doc:"Alert channels."`
}

// A Rebuild is the recomputation of some tables of one job or DAG.
type Rebuild struct {
	ID     string       `json:"id" doc:"Repeating a rebuild with the same id does not start it again."`
	Kind   ResourceKind `json:"kind"`
	Name   string       `json:"name"`
	Tables []string     `json:"tables"`
	Since  time.Time    `json:"since,omitzero" doc:"If it is set, only the rows from this time on are replaced."`
	Error  string       `json:"error,omitempty" doc:"Why it failed when a job manager last drove it."`
}

// PinLasts is how long the rows and the state are kept that a change of a job gives up.
const PinLasts = 7 * 24 * time.Hour

// DatasetsRequest has the topics and tables that a project declares.
type DatasetsRequest struct {
	Topics   []TopicDefinition `json:"topics,omitempty"`
	Tables   []TableDefinition `json:"tables,omitempty"`
	Settings map[string]string `json:"settings,omitempty" doc:"The project's connections."`
	DryRun   bool              `json:"dry_run,omitempty"`

	Views []ViewPlacement `json:"views,omitempty" doc:"Views to rename, to hand to another job, or to mark as removed."`

	Indexes *IndexChanges  `json:"indexes,omitempty"`
	Grants  *ProjectGrants `json:"grants,omitempty"`
}

// ProjectGrants are all grants that a project declares. Those that it declared before, and no longer does, are revoked.
type ProjectGrants struct {
	Project string  `json:"project" required:"true"`
	Grants  []Grant `json:"grants,omitempty"`
}

// A Grant gives one privilege to one grantee. Without both, it only closes a database, a topic or a secret.
type Grant struct {
	On        string `json:"on" required:"true" doc:"DATABASE, DATABASE.TABLE, topic:NAME, secret:NAME or env:NAME."`
	Privilege string `json:"privilege,omitempty"`
	To        string `json:"to,omitempty" doc:"The name of a user or a token, group:NAME, or public."`
}

// A TopicDefinition says how a topic is to be. What it leaves out has the broker's default, and is not compared.
type TopicDefinition struct {
	Dataset    Dataset           `json:"dataset"`
	Partitions int               `json:"partitions,omitempty"`
	Replicas   int               `json:"replicas,omitempty"`
	Config     map[string]string `json:"config,omitempty"`

	Lenient bool `json:"lenient,omitempty" doc:"More partitions or other replicas are a warning, and no refusal."`
}

// A TableDefinition says how a table is to be.
type TableDefinition struct {
	Dataset     Dataset           `json:"dataset"`
	Columns     []Column          `json:"columns"`
	PartitionBy []string          `json:"partition_by,omitempty"`
	Properties  map[string]string `json:"properties,omitempty"`

	Rewrite     bool `json:"rewrite,omitempty" doc:"Rewrite the rows if the columns or the partitioning need that."`
	LoseHistory bool `json:"lose_history,omitempty" doc:"The rewrite may drop columns and rows, and change values."`
	Written     bool `json:"written,omitempty" doc:"The columns are those of its sinks. It may have more, or not exist."`
}

// DatasetChanges has one change for each topic and table of a request, in the order of the request.
type DatasetChanges struct {
	Changes []DatasetChange `json:"changes" nullable:"false"`
	Views   []StoredView    `json:"views,omitempty" doc:"One for each view of the request."`
	Indexes []Index         `json:"indexes,omitempty" doc:"All that the caller may see, if the request has indexes."`
	Grants  []string        `json:"grants,omitempty" doc:"How the grants of the request differ from the stored ones."`
}

// A DatasetChange is what makes a topic or a table match its definition. If it has only a dataset, they match.
type DatasetChange struct {
	Dataset Dataset  `json:"dataset"`
	Create  bool     `json:"create,omitempty"`
	Alter   []string `json:"alter,omitempty" doc:"What is changed, in words."`
	Loses   string   `json:"loses,omitempty" doc:"What may be lost by that, as with a shorter retention."`
	Refused string   `json:"refused,omitempty" doc:"Why it cannot be made to match, or what failed."`

	ReplacesRows bool `json:"replaces_rows,omitempty" doc:"All rows of the table are rewritten."`
	LosesHistory bool `json:"loses_history,omitempty" doc:"The rewrite loses values or rows."`

	Warnings []string          `json:"warnings,omitempty" doc:"What stays other than it is defined."`
	Renamed  map[string]string `json:"renamed,omitempty" doc:"The new names of columns by their old ones, in lower case."`
}
