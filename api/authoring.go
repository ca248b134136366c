package api

import (
	"context"
	"encoding/json"
)

// FlowComponents are what flows are made of.
type FlowComponents struct {
	Sources []FlowComponent `json:"sources" nullable:"false"`
	Steps   []FlowComponent `json:"steps" nullable:"false"`
	Sinks   []FlowComponent `json:"sinks" nullable:"false"`
}

// A FlowComponent is a kind of source, step or sink.
type FlowComponent struct {
	Name      string   `json:"name" doc:"Its key in a flow file."`
	Doc       string   `json:"doc"`
	Type      string   `json:"type" doc:"Of its value, as for an option. Sources and sinks have block."`
	Options   []Option `json:"options,omitempty" doc:"Of a block."`
	Short     string   `json:"short,omitempty" doc:"The option whose value may stand alone in place of the block."`
	NeedsName bool     `json:"needs_name,omitempty" doc:"The step has state, which is kept under its name."`

	SharedOnly bool     `json:"shared_only,omitempty" doc:"The step cannot be among the steps of one sink."`
	Synonyms   []string `json:"synonyms,omitempty" doc:"What other systems call it. They are for searches, and not valid in a flow file."`
}

// An Option is a setting of a FlowComponent.
type Option struct {
	Name     string   `json:"name"`
	Type     string   `json:"type" doc:"One of text, integer, number, boolean, duration, size, time, choice, regexp, list, command, map, block, column, columns, column map, template, expression, fields and selection."`
	Doc      string   `json:"doc,omitempty" doc:"In Markdown."`
	Default  string   `json:"default,omitempty"`
	Choices  []string `json:"choices,omitempty" doc:"Of a choice. For fields that are declared with types, an example of each type."`
	Options  []Option `json:"options,omitempty" doc:"Of a block."`
	Required bool     `json:"required,omitempty"`
	Unless   string   `json:"unless,omitempty" doc:"An option that can take the place of this required one."`
	Secret   bool     `json:"secret,omitempty" doc:"The value should refer to a secret."`
	Dataset  string   `json:"dataset,omitempty" doc:"The kind of dataset that the value names, such as topic or lake table."`
}

// A JobSource is the text of a flow or of an SQL job.
type JobSource struct {
	File   string            `json:"file" required:"true" doc:"Its name in messages. One that ends in .sql is an SQL job, and any other a flow."`
	Text   string            `json:"text" required:"true"`
	Params map[string]string `json:"params,omitempty"`
}

// A Fault is a mistake in a JobSource.
type Fault struct {
	Line    int    `json:"line" doc:"Counted from 1. It is 0 if the mistake has no position."`
	Column  int    `json:"column"`
	Message string `json:"message"`
}

// A CompiledJob is the result of CompileJob. It has either a pack or faults.
type CompiledJob struct {
	Pack     string  `json:"pack,omitempty" doc:"The value for the field pack of one request, which consumes it."`
	Name     string  `json:"name,omitempty" doc:"Of the job."`
	Faults   []Fault `json:"faults,omitempty"`
	Warnings []Fault `json:"warnings,omitempty"`
	Verdict  string  `json:"verdict,omitempty" doc:"One sentence on whether its records count exactly once."`

	BreaksProject bool `json:"breaks_project,omitempty" doc:"The project of weir dev could not be applied with this file. The warnings say why."`

	Params map[string]string `json:"params,omitempty" doc:"The values for the field params of that request: those given, and those of the project."`

	Reads  []Dataset `json:"reads,omitempty"`
	Writes []Dataset `json:"writes,omitempty"`
}

// A CompileRequest asks for the pack of a JobSource.
type CompileRequest struct {
	JobSource
	DryRun  bool   `json:"dry_run,omitempty" doc:"Only check the text, and make no pack."`
	Project string `json:"project,omitempty" doc:"Whose language and SQL functions apply. The default owns the job."`
}

// A FlowPreviewRequest asks what the steps of a flow make of some real records.
type FlowPreviewRequest struct {
	JobSource
	Limit int `json:"limit,omitempty" minimum:"0" maximum:"1000" doc:"The most records to read from each source. The default is 20."`
}

// A FlowPreview has rows after each part of a flow. The flow may be unfinished: it needs no sink, and the parts before
// its first mistake have rows.
type FlowPreview struct {
	Faults []Fault        `json:"faults,omitempty"`
	Stages []PreviewStage `json:"stages" nullable:"false"`
}

// A PreviewStage has the rows that leave a source or a step, or that a sink would get.
type PreviewStage struct {
	Role     string            `json:"role" enum:"source,step,sink"`
	Index    int               `json:"index" doc:"Its position among the parts of that role in the file, counted from 0."`
	Name     string            `json:"name"`
	Rows     []json.RawMessage `json:"rows" nullable:"false" doc:"JSON objects, without the secrets that the job manager knows."`
	Rejected []RejectedRecord  `json:"rejected,omitempty"`
	Note     string            `json:"note,omitempty" doc:"Where the rows of a source come from, or why there are none."`
	Fields   []Column          `json:"fields,omitempty" doc:"Of a source: the fields that its records have, with types as a flow declares them."`
}

// A RejectedRecord would be a dead letter.
type RejectedRecord struct {
	Record string `json:"record"`
	Reason string `json:"reason"`
}

// A Workspace is the folder of the project that weir dev runs.
type Workspace struct {
	Project string   `json:"project,omitempty" doc:"It is missing if this is not the weir dev of a project."`
	Flows   []string `json:"flows,omitempty" doc:"The paths of its flow files, relative to its folder."`
	Error   string   `json:"error,omitempty" doc:"Why the last apply failed."`
}

// A WorkspaceFile is a flow or an SQL file of a Workspace.
type WorkspaceFile struct {
	Path   string `json:"path" required:"true" doc:"Relative to the project's folder, with slashes."`
	Text   string `json:"text,omitempty"`
	Digest string `json:"digest,omitempty" doc:"Identifies the text. To save, give that of the text which is replaced, or none for a new file."`
}

// FlowComponents returns the sources, steps and sinks of flows, with their options.
func (c *Client) FlowComponents(ctx context.Context) (FlowComponents, error) {
	return call[FlowComponents](ctx, c, to("GET", "/flow-components"))
}

// CompileJob checks a flow or an SQL job, and makes its pack on the job manager.
func (c *Client) CompileJob(ctx context.Context, r CompileRequest) (CompiledJob, error) {
	return call[CompiledJob](ctx, c, to("POST", "/packs/compile").withBody(r))
}

// JobSource returns the text of the flow or the SQL job that a job runs, as its author wrote it.
func (c *Client) JobSource(ctx context.Context, job string) (JobSource, error) {
	return call[JobSource](ctx, c, to("POST", "/jobs/{}/source", job))
}

// PreviewFlow passes some records through the steps of a flow. It writes to no sink and consumes no record.
func (c *Client) PreviewFlow(ctx context.Context, r FlowPreviewRequest) (FlowPreview, error) {
	return call[FlowPreview](ctx, c, to("POST", "/flows/preview").withBody(r))
}

// Workspace describes the project that weir dev runs.
func (c *Client) Workspace(ctx context.Context) (Workspace, error) {
	return call[Workspace](ctx, c, to("GET", "/workspace"))
}

// ReadWorkspaceFile returns the file of the project at f.Path.
func (c *Client) ReadWorkspaceFile(ctx context.Context, f WorkspaceFile) (WorkspaceFile, error) {
	return call[WorkspaceFile](ctx, c, to("POST", "/workspace/read").withBody(f))
}

// SaveWorkspaceFile writes a file of the project, which weir dev then applies. It returns the new digest.
func (c *Client) SaveWorkspaceFile(ctx context.Context, f WorkspaceFile) (WorkspaceFile, error) {
	return call[WorkspaceFile](ctx, c, to("POST", "/workspace/save").withBody(f))
}
