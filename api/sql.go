package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
)

// An SQLRequest is one statement in the dialect of weir sql.
type SQLRequest struct {
	Statement string            `json:"statement" required:"true"`
	Dialect   string            `json:"dialect,omitempty" enum:"duckdb,spark,flink" doc:"The default is the project's, or duckdb."`
	Params    map[string]string `json:"params,omitempty" doc:"The values of :name in the statement."`
	Limit     int               `json:"limit,omitempty" minimum:"0" maximum:"10000" doc:"The most rows to return. The default is 100."`
	Timeout   int               `json:"timeout_seconds,omitempty" minimum:"0" maximum:"600" doc:"The default is 60."`

	Project  string `json:"project,omitempty" doc:"Whose defaults apply. The default is the cluster's only project."`
	TimeZone string `json:"time_zone,omitempty" doc:"The default is the project's, or UTC."`
	ANSI     *bool  `json:"ansi,omitempty" doc:"For the dialect spark. The default is the project's, or true."`
}

// An SQLResult has the rows of a query, or says what another statement did.
type SQLResult struct {
	Rows
	Done    string `json:"done,omitempty" doc:"What a statement without a result did."`
	Changed int64  `json:"changed,omitempty" doc:"The rows that it changed, where that is known."`

	Warnings []string `json:"warnings,omitempty"`
}

// RunSQL runs a statement with the caller's rights. The end of ctx cancels the statement.
func (c *Client) RunSQL(ctx context.Context, r SQLRequest) (SQLResult, error) {
	return call[SQLResult](ctx, c, to("POST", "/sql").withBody(r))
}

// A FollowRequest is a streaming query, after the definitions that it needs.
type FollowRequest struct {
	Statements string `json:"statements" required:"true"`
	Dialect    string `json:"dialect,omitempty" enum:"spark,flink" doc:"The default is the project's, or spark."`

	Project string            `json:"project,omitempty" doc:"As for a statement."`
	Params  map[string]string `json:"params,omitempty" doc:"The values of :name in the query."`
}

// A QueryEvent is an event of a streaming query. The first has the columns. The last has done or an error, unless the
// client ends the query.
type QueryEvent struct {
	Columns []Column    `json:"columns,omitempty"`
	Changes []RowChange `json:"changes,omitempty"`
	Done    bool        `json:"done,omitempty" doc:"All inputs have ended."`
	Error   string      `json:"error,omitempty"`
}

// A RowChange adds a row to the result of a query, or takes back an equal one.
type RowChange struct {
	Retract bool              `json:"retract,omitempty"`
	Row     []json.RawMessage `json:"row" nullable:"false"`
}

// A QueryStream reads the events of a streaming query. One goroutine at a time may use it.
type QueryStream struct {
	events *events
	over   bool
}

// FollowSQL starts a streaming query with the caller's rights. It runs until its inputs or ctx end, or the stream is closed.
func (c *Client) FollowSQL(ctx context.Context, r FollowRequest) (*QueryStream, error) {
	events, err := c.openEvents(ctx, to("POST", "/sql/follow").withBody(r))
	if err != nil {
		return nil, err
	}
	return &QueryStream{events: events}, nil
}

// Next waits for the next event. It returns io.EOF after one that has Done or Error.
func (s *QueryStream) Next() (e QueryEvent, err error) {
	if s.over {
		return e, io.EOF
	}
	if err = s.events.read(&e); errors.Is(err, io.EOF) {
		err = Errorf(NoResponse, "the connection to %s has ended, and with it the query", s.events.address)
	}
	s.over = e.Done || e.Error != ""
	return e, err
}

// Close ends the query. To interrupt Next from another goroutine, end the stream's context instead.
func (s *QueryStream) Close() { s.events.disconnect() }
