package connect

import (
	"context"
	"errors"

	"github.com/weirstream/weir/sql/connect/wire"
)

// Cluster is what streams need from the REST API.
type Cluster any

// queries has the streaming queries of a session.
type queries struct{}

// isQueryCommand reports whether a command, which may be nil, is for queryCommand.
func isQueryCommand(c *wire.Command) bool {
	return c != nil &&
		(c.WriteStreamOperationStart != nil || c.StreamingQueryCommand != nil || c.StreamingQueryManagerCommand != nil)
}

// queryCommand may wait, so it runs outside of session.do, and calls that for SQL.
func (s *session) queryCommand(ctx context.Context, c *wire.Command) (answer, error) {
	return answer{}, errors.ErrUnsupported
}

// stopQueries is called when the client is gone, and when the session ends. The session's context may have ended.
func (s *session) stopQueries() {}
