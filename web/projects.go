package web

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/observed"
	"github.com/weirstream/weir/web/provision"
)

const (
	maxProjectBytes = 64 << 20
	datasetsTimeout = 10 * time.Minute
	scriptsTimeout  = 20 * time.Second
	rewriteTimeout  = 24 * time.Hour
)

// What a viewer gets of projects.
var (
	datasetFields = fields{"name": location}.showing("kind", "connection")
	namesDataset  = fields{"dataset": datasetFields.filter}.showing("task", "column")
	outputFields  = fields{
		"dataset": datasetFields.filter,
		"inputs":  namesDataset.filter,
		"columns": fields{"from": namesDataset.filter}.showing("name", "type").filter,
	}.showing("mode", "task")
	scriptFields = fields{"outputs": outputFields.filter, "reads": namesDataset.filter}.
			showing("version", "name", "task", "owner", "last_run", "record")

	projectFields = fields{
		"settings":    setting,
		"openlineage": setting,
		"sql":         fields{}.showing("dialect", "time_zone").filter,
		"resources":   fields{"outputs": outputFields.filter, "checks": namesDataset.filter}.showing("kind", "name", "file", "digest", "submitted").filter,
		"alerts":      fields{"datasets": datasetFields.filter}.showing("jobs", "to").filter,
		"waiting":     fields{"table": location}.showing("job").filter,
		"rebuilds":    fields{"error": masked}.showing("id", "kind", "name", "tables").filter,
	}.showing("project", "environment", "state", "commit", "user", "applied_by", "applied", "files", "apply")
)

func (s *server) projectOperations() []operation {
	slow := []api.Code{api.Timeout}
	return []operation{
		{name: "Projects", route: "GET /projects", role: token.Viewer, handler: plain(s.listProjects),
			viewer:  fields{"projects": projectFields.filter}.showing("billing").view,
			summary: "List the newest record of each project"},
		{name: "Project", route: "GET /projects/{project}", role: token.Viewer, viewer: projectFields.view, handler: plain(s.project),
			summary: "Get the newest record of a project"},
		{name: "ProjectHistory", route: "GET /projects/{project}/history", role: token.Viewer, viewer: everything, handler: plain(s.projectHistory),
			summary: "List who applied which commit of a project, newest first"},
		{name: "ProjectStatus", route: "GET /projects/{project}/status", role: token.Viewer, viewer: statusFields.view, fails: slow, handler: plain(s.projectStatus),
			summary: "Get what is broken in a project, and the freshness, lag, dead letters and late rows of its datasets"},
		{name: "AcceptFinding", route: "POST /projects/{project}/findings/accept", role: token.Operator, fails: slow,
			handler: withBody(s.acceptFinding), summary: "Make what a finding has noticed the new normal"},
		{name: "DatasetCounts", route: "GET /lineage/counts", role: token.Viewer, viewer: everything,
			handler: withQuery(s.datasetCounts), summary: "Get the rows, nulls and violations of a dataset by the hour"},
		{name: "Scripts", route: "GET /lineage/scripts", role: token.Viewer, handler: plain(s.listScripts),
			viewer:  fields{"scripts": scriptFields.filter, "unreadable": masked}.view,
			summary: "List what PySpark scripts were seen to read and write"},
		{name: "PutProject", route: "POST /projects", role: token.Submitter, maxBytes: maxProjectBytes, fails: []api.Code{api.Conflict, api.Timeout}, handler: withBody(s.putProject),
			summary: "Store the next record of a project"},
		{name: "PutProjectFiles", route: "POST /projects/{project}/files", role: token.Submitter,
			maxBytes: maxProjectBytes, handler: withBody(s.putProjectFiles),
			summary: "Store the files of an apply, so that a later one can go back to them"},
		{name: "ProjectFiles", route: "GET /projects/{project}/files/{hash}", role: token.Submitter,
			fails: []api.Code{api.Refused}, handler: withQuery(s.projectFiles),
			summary: "Get the stored files of an apply"},
		{name: "RebuildDatasets", route: "POST /rebuilds", role: token.Submitter, fails: []api.Code{api.Conflict, api.Timeout}, handler: withBody(s.rebuildDatasets),
			summary: "Compute tables of a project and all that depend on them again, in the background"},
		{name: "Erase", route: "POST /projects/{project}/erasures", role: token.Admin, maxBytes: maxProjectBytes,
			fails: []api.Code{api.Conflict, api.Timeout}, handler: withBody(s.erase),
			summary: "Erase people from all that a project stores, in the background"},
		{name: "Erasures", route: "GET /projects/{project}/erasures", role: token.Admin, handler: plain(s.listErasures),
			summary: "List the erasures of a project, with their progress and their reports"},
		{name: "ResumeErasure", route: "POST /projects/{project}/erasures/{erasure}/resume", role: token.Admin,
			fails: []api.Code{api.Conflict}, handler: plain(s.resumeErasure),
			summary: "Try the blocked steps of an erasure again"},
		{name: "CheckSystems", route: "POST /systems/check", role: token.Submitter, handler: withBody(s.checkSystems),
			fails:   []api.Code{api.InvalidSource, api.Conflict},
			summary: "Ask the databases and servers of a job whether it could run, and start nothing"},
		{name: "ApplyDatasets", route: "POST /datasets", role: token.Submitter, maxBytes: maxProjectBytes, fails: slow, handler: withBody(s.applyDatasets),
			summary: "Compare topics and tables with their definitions, and create or alter them"},
	}
}

func (s *server) listProjects(r *http.Request) (api.Projects, error) {
	if !s.cluster.Projects().Loaded() { // a new leader has to read them, and would wait for a store that hangs
		outages := s.cluster.WhileStoresAnswer(r.Context(), false, func(context.Context) {})
		if outages != nil {
			return api.Projects{}, api.Errorf(api.Internal, "%s, so the projects cannot be read: %s",
				outages[0].Summary, outages[0].Cause)
		}
	}
	records, err := s.cluster.Projects().All(r.Context())
	all := api.Projects{Projects: []api.Project{}, Development: s.Development, Billing: s.cluster.Billing()}
	all.Protocol = s.cluster.Protocol()
	for _, p := range records {
		all.Projects = append(all.Projects, quotesFor(s.cluster, r).project(*p))
	}
	for key := range s.cluster.Settings() {
		if name, ok := strings.CutPrefix(control.SettingGroup(key), "alerts."); ok {
			all.Channels = append(all.Channels, strings.TrimSuffix(name, "."))
		}
	}
	slices.Sort(all.Channels)
	all.Channels = slices.Compact(all.Channels)
	return all, cmp.Or(err, s.maskOthersProjects(r, all.Projects))
}

func (s *server) listScripts(r *http.Request) (api.Scripts, error) {
	ctx, cancel := context.WithTimeout(r.Context(), scriptsTimeout)
	defer cancel()
	lake, err := s.cluster.Lake()
	if err != nil || lake == "" {
		return observed.OrUnreadable(api.Scripts{}, err), nil
	}
	return observed.OrUnreadable(observed.Read(ctx, lake)), nil
}

func (s *server) project(r *http.Request) (*api.Project, error) {
	p, err := s.cluster.Projects().Get(r.Context(), r.PathValue("project"))
	if err != nil {
		return nil, err
	}
	return new(quotesFor(s.cluster, r).project(*p)), nil
}

func (s *server) projectHistory(r *http.Request) (api.ProjectHistory, error) {
	all, err := s.cluster.Projects().History(r.Context(), r.PathValue("project"))
	return api.ProjectHistory{Revisions: all}, err
}

func (s *server) putProjectFiles(r *http.Request, files api.ProjectFiles) (api.ProjectFilesRef, error) {
	hash, err := s.cluster.ProjectService.PutProjectFiles(r.Context(), r.PathValue("project"), files)
	note(r, "files", hash)
	return api.ProjectFilesRef{Hash: hash}, err
}

func (s *server) projectFiles(r *http.Request, p api.ProjectFilesParams) (api.ProjectFiles, error) {
	files, err := s.cluster.ProjectService.ProjectFiles(r.Context(), r.PathValue("project"), r.PathValue("hash"), p.Signed)
	if err == nil && !s.getsCredentials(r) {
		files = maskedFiles(files)
	}
	return files, err
}

func (s *server) putProject(r *http.Request, p api.Project) (stored *api.Project, err error) {
	note(r, "project", p.Name)
	note(r, "environment", p.Environment)
	note(r, "state", string(p.State))
	note(r, "commit", p.Commit)
	note(r, "user", p.User)
	if p.Environment == api.DevEnvironment && !s.Development {
		return nil, api.Errorf(api.Refused, "the environment dev runs only on the cluster of weir dev, and this is another one: add an environment for it to weir.yaml, and name that with --env")
	}
	if err := s.restoreSettings(r, &p); err != nil {
		return nil, err
	}
	if err := lineage.CheckAlertRules(&p); err != nil {
		return nil, err
	}
	apply, byLeader := actorOf(r)
	p.By, p.Apply = s.person(r).Name, apply.ID
	err = s.within(r, time.Minute, func(ctx context.Context) (err error) {
		stored, err = s.cluster.ProjectService.PutProject(ctx, p)
		return err
	})
	if err == nil {
		note(r, "revision", strconv.FormatInt(stored.Revision, 10))
	}
	if err == nil && !byLeader {
		err = s.cluster.Applies.Supersede(r.Context(), stored)
	}
	if err != nil {
		return nil, err
	}
	shown := []api.Project{*stored}
	return &shown[0], s.maskOthersProjects(r, shown)
}

func (s *server) checkSystems(r *http.Request, req api.JobRequest) (api.Systems, error) {
	defer uploads(s.Uploads).remove(req.Pack)
	return s.cluster.CheckSystems(r.Context(), node.RunRequest(req))
}

func (s *server) applyDatasets(r *http.Request, req api.DatasetsRequest) (api.DatasetChanges, error) {
	changes := []api.DatasetChange{}
	var views []api.StoredView
	var indexes []api.Index
	var grants []string
	timeout := datasetsTimeout
	if req.Views != nil || slices.ContainsFunc(req.Tables, func(t api.TableDefinition) bool { return t.Rewrite }) {
		timeout = rewriteTimeout
	}
	err := s.within(r, timeout, func(ctx context.Context) error {
		settings, err := s.cluster.ProjectService.SettingsWith(ctx, req.Settings)
		if err != nil {
			return err
		}
		lake, err := s.cluster.Lake()
		if err != nil {
			return api.Wrap(api.Internal, err)
		}
		if req.Grants != nil {
			if grants, err = s.declareGrants(r.WithContext(ctx), lake, req); err != nil {
				return err
			}
		}
		whileChanging := s.cluster.ProjectService.WhileChanging
		tables, err := provision.Tables(ctx, lake, s.person(r), req.Tables, req.DryRun, whileChanging)
		if err != nil {
			return err
		}
		connect := func(connection string) (*kgo.Client, error) { return s.cluster.ConnectKafka(ctx, settings, connection) }
		mayModify := func(topic string) error { return s.cluster.Access.MayUseTopic(ctx, topic, catalog.Modify) }
		changes = append(append(changes, provision.Topics(ctx, connect, mayModify, req.Topics, req.DryRun)...), tables...)
		if req.Indexes != nil {
			if indexes, err = provision.Indexes(ctx, lake, s.person(r), *req.Indexes, req.DryRun); err != nil {
				return err
			}
		}
		if req.Views == nil {
			return ctx.Err()
		}
		return s.cluster.Rebuilds.ChangeViews(ctx, func(liveWriter func(string) string) (err error) {
			views, err = provision.Views(ctx, lake, s.person(r), req, liveWriter)
			return err
		})
	})
	names := map[string][]string{}
	if req.Indexes != nil && !req.DryRun {
		for _, x := range slices.Concat(req.Indexes.Drop, req.Indexes.Put) {
			names["indexes"] = append(names["indexes"], x.Table+"."+x.Name)
		}
	}
	for i := range views {
		if views[i].Refused = s.cluster.Secrets().Hide(views[i].Refused); !req.DryRun {
			names["views"] = append(names["views"], req.Views[i].Name)
		}
	}
	for i := range changes {
		c := &changes[i]
		what := ""
		switch c.Refused = s.cluster.Secrets().Hide(c.Refused); {
		case c.Refused != "":
			what = "refused"
		case c.Create:
			what = "created"
		case c.Alter != nil:
			what = "altered"
		}
		if what != "" && !req.DryRun {
			names[what] = append(names[what], c.Dataset.String())
		}
	}
	for what, all := range names {
		note(r, what, strings.Join(all, " "))
	}
	noteDryRun(r, req.DryRun)
	return api.DatasetChanges{Changes: changes, Views: views, Indexes: indexes, Grants: grants}, err
}

func (s *server) declareGrants(r *http.Request, lake string, req api.DatasetsRequest) ([]string, error) {
	if s.tokens.Secret == "" {
		return nil, api.Errorf(api.Refused, "this cluster has no authentication, so grants would restrict nobody: "+
			"start it with --secret-file, or remove closed and grants from the environment")
	}
	return provision.Grants(r.Context(), lake, s.person(r), s.tokens.IDs(), *req.Grants, req.DryRun)
}
