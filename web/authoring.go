package web

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/secret/viewscript"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/preview"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/web/isolate"
)

// The limits of the operations on the text of a job.
const (
	maxSourceBytes    = 1 << 20
	maxFileName       = 1024
	maxCompilations   = 4 // at a time
	maxPreviews       = 4 // at a time
	maxPreviewRecords = 1000
	previewTimeout    = 12 * time.Second // the process stops its steps earlier, and returns the rows so far
)

// authoring is the state of these operations.
type authoring struct {
	compilations, previews gate
	packs                  compiledPacks
}

func (s *server) authoringOperations() []operation {
	slow := []api.Code{api.NotFound, api.Timeout}
	return []operation{
		{name: "FlowComponents", route: "GET /flow-components", role: token.Viewer, viewer: everything, handler: plain(flowComponents),
			summary: "List the sources, steps and sinks of flows, with their options"},
		{name: "CompileJob", route: "POST /packs/compile", role: token.Submitter, verbatim: true,
			maxBytes: maxSourceBytes, fails: slow, handler: withBody(s.compileJob),
			summary: "Check a flow or an SQL job, and make its pack for one later request"},
		{name: "JobSource", route: "POST /jobs/{id}/source", role: token.Operator, handler: plain(s.jobSource),
			summary: "Get the text of the flow or the SQL job that a job runs, as it was written"},
		{name: "PreviewFlow", route: "POST /flows/preview", role: token.Submitter, verbatim: true,
			maxBytes: maxSourceBytes, fails: slow, handler: withBody(s.previewFlow),
			summary: "Pass some real records through the steps of a flow, and write to no sink"},
	}
}

// noteName is note for a name of any length that a request has.
func noteName(r *http.Request, key, name string) { note(r, key, fmt.Sprintf("%.300s", name)) }

// checkSource notes the file of a request, and refuses a name that messages cannot use.
func checkSource(r *http.Request, source api.JobSource) error {
	noteName(r, "file", source.File)
	if source.File == "" || len(source.File) > maxFileName {
		return api.Errorf(api.InvalidRequest, "the field file needs a name of at most %d bytes, such as orders.yaml", maxFileName)
	}
	for name, value := range source.Params {
		if strings.Contains(value, secret.Redacted) {
			return errMasked("the parameter %s", name)
		}
	}
	return nil
}

// provide calls Options.Provide for a request that submits or upgrades a job.
func (s *server) provide(r *http.Request, req *api.JobRequest) error {
	for _, values := range []map[string]string{req.Params, req.Settings} {
		for name, value := range values {
			if strings.Contains(value, secret.Redacted) { // the caller has read them from another user's job
				return errMasked("%s", name)
			}
		}
	}
	if s.Provide == nil {
		return nil
	}
	return s.Provide(r.Context(), req, r.PathValue("id"))
}

func (s *server) jobSource(r *http.Request) (source api.JobSource, err error) {
	job, err := s.job(r)
	if err != nil {
		return source, err
	}
	stored, err := s.jobs.Records().Flow(r.Context(), string(job.ID))
	if err != nil {
		return source, api.Wrap(api.Internal, err)
	}
	if stored == nil {
		return source, api.Errorf(api.Refused, "%s is a Go job, whose source code the cluster does not have: only flows and SQL jobs have a text", job.Pipeline)
	}
	d, err := jobfile.Open(builtin.Connectors(), string(job.Pipeline), stored)
	if err != nil {
		return source, api.Wrap(api.Internal, err)
	}
	if j, ok := d.(*sqljob.Job); ok {
		source = api.JobSource{File: j.File, Text: j.SQL, Params: j.Params}
		if isScriptStream(job) {
			source.Text = viewscript.Redact(j.SQL)
		}
		return source, nil
	}
	return api.JobSource{File: d.Pipeline() + ".yaml", Text: string(flowjob.Written(stored)), Params: d.Given(job.Params)}, nil
}

// withProjectParams adds the parameters of the workspace to those of a request.
func (s *server) withProjectParams(given map[string]string) map[string]string {
	all := map[string]string{}
	if p := s.Workspace.Project(); p != nil {
		maps.Copy(all, p.Params)
	}
	maps.Copy(all, given)
	return all
}

func (s *server) previewFlow(r *http.Request, in api.FlowPreviewRequest) (result api.FlowPreview, err error) {
	if err := cmp.Or(checkSource(r, in.JobSource), inRange("limit", in.Limit, maxPreviewRecords)); err != nil {
		return result, err
	}
	if in.Text, err = s.unmask(in.File, in.Text); err != nil {
		return result, err
	}
	if jobfile.IsSQL(in.File) {
		return result, api.Errorf(api.InvalidRequest, "%s is an SQL job, and only flows have a preview: follow its query with POST /sql/follow", in.File)
	}
	if err := s.authoring.previews.enter(maxPreviews, "previews"); err != nil {
		return result, err
	}
	defer s.authoring.previews.leave()
	in.Params = s.withProjectParams(in.Params)
	req := isolate.Preview{
		FlowPreviewRequest: in, Access: s.cluster.Access.LakeAccess(r.Context()),
		Secrets: s.cluster.Secrets().Dir(), Project: s.workspaceDir(),
		Programs: s.JobManager == nil, Sealed: s.cluster.RequiresSignatures(),
	}
	err = s.within(r, previewTimeout, func(ctx context.Context) (err error) {
		req.Kafka = s.cluster.ProjectService.KafkaSettings(ctx)
		if req.Settings, err = s.previewSettings(ctx); err == nil {
			result, err = req.Run(ctx, s.Isolated)
		}
		return err
	})
	preview.Hide(&result, s.cluster.Secrets())
	return result, err
}

// previewSettings returns the lake and the connections of the cluster and its projects, with their secrets.
func (s *server) previewSettings(ctx context.Context) (map[string]string, error) {
	settings := s.cluster.ProjectService.KafkaSettings(ctx)
	if p := s.Workspace.Project(); p != nil {
		settings = control.MergeSettings(p.Settings, settings)
	}
	settings = maps.Clone(control.MergeSettings(s.cluster.Settings(), settings))
	maps.DeleteFunc(settings, func(key, _ string) bool { return key != "lake.root" && !strings.HasPrefix(key, "connections.") })
	return s.cluster.Secrets().RevealAll(settings)
}
