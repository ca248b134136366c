package web

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/flow/flowjob"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

// maskCredentials hides the credentials that files have as plain text in the responses of all operations, so that a
// new one cannot forget it. Only an operation that says it is verbatim is left out.
func (s *server) maskCredentials(all []operation) []operation {
	for i, op := range all {
		if op.verbatim || op.role == token.Anyone {
			continue
		}
		all[i].serve = func(w http.ResponseWriter, r *http.Request, show view) error {
			if getsCredentials(r) {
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

// getsCredentials reports whether a request comes from a program that submits again what it reads. That needs the role
// submitter, whose jobs can read all that the cluster stores anyway.
func getsCredentials(r *http.Request) bool {
	said := r.Header.Get(api.CredentialsHeader)
	// The api.Client of a released version cannot ask, and its weir apply must keep working.
	asks := said == api.IncludeCredentials || said == "" && isOlderClient(r) || token.IsPass(tokenOf(r))
	return asks && caller(r).Role.Allows(token.Submitter)
}

// isOlderClient reports whether a request may come from the api.Client of a released version.
func isOlderClient(r *http.Request) bool { return strings.HasPrefix(r.UserAgent(), "Go-http-client/") }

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
