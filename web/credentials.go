package web

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/schedule/book"
)

// maskCredentials hides the credentials that files have as plain text in the responses of all operations, so that a
// new one cannot forget it. Only an operation that says it is verbatim is left out.
func (s *server) maskCredentials(all []operation) []operation {
	for i, op := range all {
		if op.verbatim || op.role == token.Anyone {
			continue
		}
		all[i].serve = func(w http.ResponseWriter, r *http.Request, show view) error {
			if s.getsCredentials(r) || asksForCredentials(r) && slices.Contains(listsOfOwners, op.name) {
				return op.serve(w, r, show)
			}
			return op.serve(w, r, func(body []byte) ([]byte, error) {
				body, err := show(body)
				return s.masked(body), err
			})
		}
	}
	return all
}

// listsOfOwners are the operations whose items have different submitters. They call maskOthers.
var listsOfOwners = []string{"Jobs", "JobsOverview", "Projects", "PutProject"}

// asksForCredentials reports whether a request comes from a program that submits again what it reads.
func asksForCredentials(r *http.Request) bool {
	asks := r.Header.Get(api.CredentialsHeader) == api.IncludeCredentials || token.IsPass(tokenOf(r))
	return asks && caller(r).Role.Allows(token.Submitter)
}

// getsCredentials reports whether the response keeps its plain-text credentials. The caller must ask for them, and be
// an admin or the one who submitted the job, the DAG or the project in the request's path.
func (s *server) getsCredentials(r *http.Request) bool {
	_, byLeader := actorOf(r) // the response stays in this process
	switch who := caller(r); {
	case !asksForCredentials(r):
		return false
	case who.Role.Allows(token.Admin) || byLeader:
		return true
	case strings.Contains(r.Pattern, " /jobs/{id}"):
		job, err := s.jobs.Job(r.PathValue("id"))
		return err == nil && s.ownsJob(r, job.ID)
	case r.PathValue("dag") != "":
		owns := false
		s.cluster.Book().Look(func(state *book.State) {
			d := state.DAGs[r.PathValue("dag")]
			owns = d != nil && (&token.Token{Name: who.Name, ID: who.ID}).Holds(d.By)
		})
		return owns
	case r.PathValue("project") != "" && r.PathValue("hash") != "":
		return s.firstApplier(r, r.PathValue("project"), r.PathValue("hash")) == who.Name
	case r.PathValue("project") != "":
		p, err := s.cluster.Projects().Get(r.Context(), r.PathValue("project"))
		return err == nil && p.SettingsOwner() == who.Name
	}
	return false
}

// ownsJob reports whether everything in a job is what the caller has submitted.
func (s *server) ownsJob(r *http.Request, id dataflow.JobID) bool {
	return s.jobs.AccessOf(id).IsOwnedBy(caller(r).Reference())
}

// firstApplier returns who first applied some stored files. Later revisions, as of a rebuild, only name them again.
func (s *server) firstApplier(r *http.Request, project, hash string) string {
	all, _ := s.cluster.Projects().History(r.Context(), project) // after an error, it is nobody
	all = slices.DeleteFunc(slices.Clone(all), func(v api.ProjectRevision) bool { return v.Files != hash })
	if len(all) == 0 {
		return ""
	}
	return slices.MinFunc(all, func(a, b api.ProjectRevision) int { return cmp.Compare(a.Revision, b.Revision) }).By
}

// maskOthers masks the items that the caller does not own, in the response of one of listsOfOwners.
func maskOthers[T any](s *server, r *http.Request, list []T, owns func(*T) bool) error {
	if !asksForCredentials(r) || s.getsCredentials(r) {
		return nil
	}
	parameters := sync.OnceValue(s.credentialParameters)
	for i := range list {
		if owns(&list[i]) {
			continue
		}
		var shown T
		body, err := json.Marshal(list[i])
		if err == nil {
			body = secret.MaskJSON(body, func(value string) bool { return slices.Contains(parameters(), value) })
			err = json.Unmarshal(body, &shown)
		}
		if err != nil {
			return api.Wrap(api.Internal, err)
		}
		list[i] = shown
	}
	return nil
}

// maskOthersProjects is maskOthers for the records of projects.
func (s *server) maskOthersProjects(r *http.Request, list []api.Project) error {
	return maskOthers(s, r, list, func(p *api.Project) bool { return p.SettingsOwner() == caller(r).Name })
}

// restoreSettings puts the stored credentials back into a record that its sender has read masked, as the rebuild of
// another user's project does. They stay that user's.
func (s *server) restoreSettings(r *http.Request, p *api.Project) error {
	stored, err := s.cluster.Projects().Get(r.Context(), p.Name)
	if err != nil { // a new project has nothing to put back
		stored = &api.Project{}
	}
	p.SettingsBy = ""
	restore := func(place, key, value, original string) (string, error) {
		if !strings.Contains(value, secret.Redacted) {
			return value, nil
		}
		if value != secret.MaskOption(key, original) {
			return "", errMasked(place+" %s", key)
		}
		p.SettingsBy = stored.SettingsOwner()
		return original, nil
	}
	for key, value := range p.Settings {
		if p.Settings[key], err = restore("the setting", key, value, stored.Settings[key]); err != nil {
			return err
		}
	}
	p.OpenLineage, err = restore("the URL of", "openlineage", p.OpenLineage, stored.OpenLineage)
	return err
}

// masked returns a response in JSON, or the text of a log, without credentials.
func (s *server) masked(body []byte) []byte {
	if !json.Valid(body) {
		return []byte(secret.Mask(string(body)))
	}
	parameters := sync.OnceValue(s.credentialParameters)
	return secret.MaskJSON(body, func(value string) bool { return slices.Contains(parameters(), value) })
}

// credentialParameters returns the values of the parameters that jobs use as credentials, whatever they are named.
func (s *server) credentialParameters() (values []string) {
	for _, job := range s.jobs.Jobs() {
		for _, params := range []map[string]string{job.Params, job.Plan.Graph.Params} {
			for _, value := range params {
				if !secret.Refers(value) && isCredentialOf(&job, value) {
					values = append(values, value)
				}
			}
		}
	}
	return values
}

func isCredentialOf(job *api.JobInfo, value string) bool {
	for _, op := range job.Plan.Graph.Operators {
		if op.Connector == nil {
			continue
		}
		for key, option := range op.Connector.Options {
			// A day or a number that happens to be within a password is none.
			isWhole := option == value || len(value) >= 4 && strings.Contains(option, value)
			if isWhole && !strings.Contains(secret.MaskOption(key, option), value) {
				return true
			}
		}
	}
	return false
}

// maskedFile is masked for the stored text of a flow or an SQL job, which responses have in base64. The result can
// still be opened, as weir errors does for an operator.
func (s *server) maskedFile(stored []byte) []byte {
	if stored == nil || sqljob.IsStored(stored) {
		return secret.MaskJSON(stored, func(value string) bool { return slices.Contains(s.credentialParameters(), value) })
	}
	written := flowjob.Written(stored)
	return append([]byte(secret.Mask(string(written))), stored[len(written):]...)
}

// maskedFiles is masked for the stored files of an apply.
func maskedFiles(stored api.ProjectFiles) api.ProjectFiles {
	texts := map[string]string{}
	var parameters []string
	for name, f := range stored.Files {
		text, _ := charset.Decode(name, f.Content)
		texts[name] = string(text)
		parameters = append(parameters, secret.CredentialParameters(texts[name])...)
	}
	stored.Files, stored.Params = maps.Clone(stored.Files), maps.Clone(stored.Params)
	for name, text := range texts {
		masked := secret.Mask(text)
		if jobfile.IsFlow(name) {
			masked = secret.MaskYAML(text, parameters)
		}
		if masked != text {
			stored.Files[name] = api.ProjectFile{Content: []byte(masked), Executable: stored.Files[name].Executable}
		}
	}
	for name, value := range stored.Params {
		if slices.Contains(parameters, name) {
			stored.Params[name] = secret.MaskOption("password", value)
		}
	}
	return stored
}

// unmask returns a text that the caller has read masked, and then edited. It takes the credentials from the file of
// that name in the workspace, and refuses the text if any is still missing.
func (s *server) unmask(file, text string) (string, error) {
	if s.Workspace != nil && strings.Contains(text, secret.Redacted) {
		if original, err := s.Workspace.Read(file); err == nil {
			text = secret.Unmask(text, original.Text)
		}
	}
	if before, _, found := strings.Cut(text, secret.Redacted); found {
		return "", errMasked("%s:%d", file, 1+strings.Count(before, "\n"))
	}
	return text, nil
}

func errMasked(place string, args ...any) error {
	return api.Errorf(api.Refused, place+" has "+secret.Redacted+" in place of a hidden password: "+
		"write ${secret:NAME} there, or the password itself", args...)
}
