package migrate

import (
	"net/http"
	"regexp"
)

// Up to 0.5.0, the record of a job did not say who had submitted it. The audit log does.

// A Request is an entry of the audit log.
type Request struct {
	By     string // the user, in the form in which the caller wants them back
	What   string // the method and the path
	With   map[string]string
	Status int
}

var submission = regexp.MustCompile(`^POST (?:/v\d+)?/jobs(?:/([^/]+)/(?:upgrade|restore))?$`)

// JobSubmitters returns the last user who has started, upgraded or restored each pipeline. The requests are in the
// order of their times. pipelines maps the ids and the names of jobs to their pipelines.
func JobSubmitters(requests []Request, pipelines map[string]string) map[string]string {
	submitters := map[string]string{}
	for _, r := range requests {
		m := submission.FindStringSubmatch(r.What)
		if m == nil || r.Status != http.StatusOK {
			continue
		}
		for _, job := range []string{r.With["jobid"], m[1]} {
			if pipeline := pipelines[job]; pipeline != "" {
				submitters[pipeline] = r.By
			}
		}
	}
	return submitters
}
