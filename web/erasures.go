package web

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/weirstream/weir/api"
)

// erasurePlanTimeout is long, because a dry run counts the rows in all tables.
const erasurePlanTimeout = time.Hour

func (s *server) erase(r *http.Request, req api.ErasureRequest) (out api.Erasure, err error) {
	noteDryRun(r, req.DryRun)
	err = s.within(r, erasurePlanTimeout, func(ctx context.Context) (err error) {
		out, err = s.cluster.Erasures().Begin(ctx, r.PathValue("project"), s.person(r).Name, req)
		return err
	})
	if out.ID != 0 {
		note(r, "erasure", strconv.FormatInt(out.ID, 10))
	}
	return out, err
}

func (s *server) listErasures(r *http.Request) (api.Erasures, error) {
	all, err := s.cluster.Erasures().Of(r.Context(), r.PathValue("project"))
	return api.Erasures{Erasures: all}, s.cluster.Secrets().HideError(err)
}

func (s *server) resumeErasure(r *http.Request) (api.Erasure, error) {
	id, _ := strconv.ParseInt(r.PathValue("erasure"), 10, 64) // no erasure has the id 0
	out, err := s.cluster.Erasures().Resume(r.Context(), r.PathValue("project"), id)
	return out, s.cluster.Secrets().HideError(err)
}
