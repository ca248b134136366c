package connect

import (
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/sql/connect/wire"
)

// This file gives a session the time zone of the lake's projects, so that its days are those of their views. A builder
// sends its settings only after the session has opened. So a session for which that zone is unknown opens too, and
// runs nothing until it has set one.

// A defaultZone is the time zone of a new session, or the reason why it has none.
type defaultZone struct {
	name string
	err  error
}

func (c *call) defaultZone() *defaultZone {
	if c.server.Zone == nil {
		return &defaultZone{name: c.server.SQL.TimeZone}
	}
	name, err := c.server.Zone(c.Context(), c.token)
	return &defaultZone{name, err}
}

// checkZone fails while the session has no time zone.
func (s *session) checkZone() error {
	if s.noZone == nil || s.config.given()[dialect.ZoneKey] != "" {
		return nil
	}
	return wire.Analysisf("SQL_CONF_NOT_FOUND", "%v, or call spark.conf.set(%q, ZONE)", s.noZone, dialect.ZoneKey)
}
