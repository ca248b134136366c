package web

import (
	"net/http"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
)

const stepsEvery = 2 * time.Second

// A figureSource has the events of one stream that are not changes, but current figures. They have no id and are not kept.
type figureSource struct {
	kind api.ChangeKind // which is also the field of api.Change
	// next returns the field as a line of JSON, or nil if no event is due. It is called about every watchInterval.
	next func() []byte
}

// figureSources returns what a request for the stream asks for. A failure has no event, and the next try follows as usual.
func (s *server) figureSources(r *http.Request, p api.ChangeParams) (all []figureSource) {
	if p.Lineage {
		var sent *lineageGraph
		all = append(all, figureSource{api.LineageFigures, func() []byte {
			g := s.lineage.get(sent == nil)
			if g == sent {
				return nil
			}
			sent = g
			body, err := s.lineageFor(r, g)
			if err != nil {
				return nil
			}
			return body
		}})
	}
	if p.Job != "" {
		var due time.Duration
		var transitions int64
		all = append(all, figureSource{api.StepFigures, func() []byte {
			now, count := clock.Wall().Monotonic(), s.changes.transitions.Load()
			if now < due && count == transitions {
				return nil
			}
			due, transitions = now+stepsEvery-watchInterval/2, count
			r, show := r, view(everything)
			if quotesFor(s.cluster, r)(api.JobResource, p.Job) != nil {
				r, show = demoted(r), forUngranted(everything)
			}
			steps, err := s.jobSteps(r, p.Job)
			if err != nil {
				return nil
			}
			body, err := encodeFor(steps, !seesData(caller(r)), stepsFields)
			if err == nil {
				body, err = show(body)
			}
			if err != nil {
				return nil
			}
			return body
		}})
	}
	return all
}
