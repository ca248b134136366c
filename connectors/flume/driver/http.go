package driver

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/weirstream/weir/connectors/internal/flumerpc"
)

func (s *server) startHTTP() (stop func()) {
	l := s.listener
	if s.tls != nil {
		l = tls.NewListener(l, s.tls)
	}
	web := &http.Server{
		Handler:     http.NewCrossOriginProtection().Handler(s),
		ReadTimeout: requestTimeout, WriteTimeout: 2 * requestTimeout, MaxHeaderBytes: 64 << 10,
		ErrorLog: slog.NewLogLogger(s.Say.Handler(), slog.LevelDebug),
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := web.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			s.Warn("cannot accept connections", "reason", err)
		}
	})
	return func() {
		ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
		defer cancel()
		if web.Shutdown(ctx) != nil {
			web.Close()
		}
		wg.Wait()
	}
}

// ServeHTTP accepts what Flume's HTTP source accepts with its JSONHandler, on any path.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", http.MethodPost)
		http.Error(w, "send events with POST", http.StatusMethodNotAllowed)
		return
	}
	_, params, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err == nil && params["charset"] != "" && !strings.EqualFold(params["charset"], "utf-8") {
		http.Error(w, "the charset must be UTF-8", http.StatusUnsupportedMediaType)
		return
	}
	if r.ContentLength < 0 || r.ContentLength > smallRequest {
		s.large <- struct{}{}
		defer func() { <-s.large }()
	}
	var events [][]byte
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, s.limit))
	if err == nil {
		events, err = parseEvents(body)
	}
	switch _, tooLarge := errors.AsType[*http.MaxBytesError](err); {
	case tooLarge:
		http.Error(w, fmt.Sprintf("the request has more than %d bytes: send smaller batches", s.limit), http.StatusRequestEntityTooLarge)
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
	case !s.store(events):
		http.Error(w, "the events were not stored: try again later", http.StatusServiceUnavailable)
	}
}

// A scalar is a JSON string, or the text of a number or a boolean.
type scalar string

func (s *scalar) UnmarshalJSON(text []byte) error {
	switch text[0] {
	case '"', 'n':
		return json.Unmarshal(text, (*string)(s))
	case '{', '[':
		return errors.New("the body and the values of headers must be strings")
	}
	*s = scalar(text)
	return nil
}

// parseEvents encodes the events of a JSON array.
func parseEvents(text []byte) (events [][]byte, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	if first, err := d.Token(); err != nil || first != json.Delim('[') || !json.Valid(text) || !utf8.Valid(text) {
		return nil, errors.New(`want a JSON array in UTF-8, such as [{"headers": {"host": "a"}, "body": "text"}]`)
	}
	for d.More() {
		var e struct {
			Headers map[string]*scalar `json:"headers"`
			Body    scalar             `json:"body"`
		}
		if err := d.Decode(&e); err != nil {
			return nil, fmt.Errorf("event %d: %w", len(events)+1, err)
		}
		if len(events) == flumerpc.MaxEvents || len(e.Headers) > flumerpc.MaxHeaders {
			return nil, fmt.Errorf("a request can have %d events, each with %d headers", flumerpc.MaxEvents, flumerpc.MaxHeaders)
		}
		headers := map[string]string{}
		for name, value := range e.Headers {
			if value != nil {
				headers[name] = string(*value)
			}
		}
		events = append(events, flumerpc.AppendEvent(nil, headers, []byte(e.Body)))
	}
	return events, nil
}
