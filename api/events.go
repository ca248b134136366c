package api

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"github.com/weirstream/weir/internal/clock"
)

// silence is how long a stream waits for a line before it takes the connection for lost.
const silence = 3 * HeartbeatInterval

// events reads one response of server-sent events.
type events struct {
	address    string
	lines      *bufio.Scanner
	disconnect func()
}

// openEvents sends a request whose response is such a stream.
func (c *Client) openEvents(ctx context.Context, r request) (*events, error) {
	if r.keepOpen = true; r.header == nil {
		r.header = http.Header{}
	}
	r.header.Set("Accept", EventStream)
	open, cancel := context.WithCancel(ctx)
	defer clock.Wall().AfterFunc(silence, cancel).Stop()
	resp, err := c.send(open, r)
	if err != nil {
		if open.Err() != nil && ctx.Err() == nil {
			err = Errorf(NoResponse, "the job manager at %s says nothing for %v", c.Address(), silence)
		}
		cancel()
		return nil, err
	}
	e := &events{c.Address(), bufio.NewScanner(resp.open), func() {
		cancel()
		_ = resp.open.Close() // it was only read
	}}
	e.lines.Buffer(nil, maxEventBytes)
	return e, nil
}

// read decodes the data of the next whole event. It returns io.EOF if the connection ends for any reason.
func (e *events) read(into any) error {
	var data []byte
	for e.scan() {
		if rest, ok := bytes.CutPrefix(e.lines.Bytes(), []byte("data:")); ok {
			data = append(data, rest...)
		} else if len(e.lines.Bytes()) == 0 && data != nil {
			return Wrap(NotJobManager, json.Unmarshal(data, into))
		}
	}
	if errors.Is(e.lines.Err(), bufio.ErrTooLong) {
		return Errorf(NotJobManager, "%s sends no stream of events: %w", e.address, e.lines.Err())
	}
	return io.EOF
}

func (e *events) scan() bool {
	defer clock.Wall().AfterFunc(silence, e.disconnect).Stop()
	return e.lines.Scan()
}
