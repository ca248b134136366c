package web

import (
	"context"
	"net/http"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node"
)

// logEvery is how often a request that waits for a log lists its objects. Nodes store new lines about as often.
const logEvery = time.Second

// awaitLog returns when a log has news, or after some seconds.
func awaitLog(r *http.Request, c *node.Cluster, seconds int, hasNews func(context.Context) (bool, error)) error {
	limit := time.Duration(seconds) * time.Second
	return c.Jobs.WhileLeading(r.Context(), func(leading context.Context) error {
		ctx, cancel := context.WithTimeout(leading, limit)
		defer cancel()
		for clock.Sleep(ctx, clock.Wall(), logEvery) == nil {
			if news, err := hasNews(ctx); (news || err != nil) && ctx.Err() == nil {
				return err
			}
		}
		return leading.Err()
	})
}
