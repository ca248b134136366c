package web

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"strconv"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/browse"
)

// lookup asks an index first. Only a lookup that reads the table counts against maxReads.
func (s *server) lookup(r *http.Request, req api.LookupRequest) (found api.LookupResult, err error) {
	err = cmp.Or(inRange("limit", req.Limit, maxRows), inRange("the number of keys", len(req.Keys), maxRows))
	if err == nil && req.MaxLag != nil {
		err = inRange("max_lag_ns", int64(*req.MaxLag), math.MaxInt64)
	}
	if len(req.Columns) == 0 {
		err = api.Errorf(api.InvalidRequest, "columns is empty: name those of the key")
	}
	if err != nil {
		return found, err
	}
	req.Limit = cmp.Or(req.Limit, maxRows)
	err = s.within(r, readTimeout, func(ctx context.Context) error {
		set, err := s.cluster.Indexes(ctx)
		if err == nil {
			found, err = browse.FromIndex(ctx, set, s.person(r), r.PathValue("database"), r.PathValue("table"), req)
		}
		return err
	})
	if err == nil && found.Index == "" {
		found, err = inLake(s, lookupInTable)(r, req)
	}
	if err == nil {
		note(r, "version", strconv.FormatInt(found.Version, 10))
		note(r, "rows", strconv.Itoa(len(found.Rows.Rows)))
	}
	return found, err
}

func lookupInTable(r *http.Request, lake *browse.Lake, req api.LookupRequest) (api.LookupResult, error) {
	return lake.Lookup(r.Context(), r.PathValue("database"), r.PathValue("table"), req)
}
