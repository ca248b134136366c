package traces

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/webclient"
	"github.com/weirstream/weir/jobmanager"
)

// Every checkpoint and every start of a job is a span for an OpenTelemetry collector, if
// OpenTelemetry's own variables name one. The spans are its JSON over HTTP, written here:
// its Go exporter links grpc, which jobs that call other services would then have to link in
// the same version.

const (
	traceEvery = time.Second
	sendEvery  = 5 * time.Second
	keepSpans  = 10_000 // while the collector does not answer
)

// Start runs until stop, which sends the last spans. leading returns nil while another
// job manager leads.
func Start(log *slog.Logger, leading func() *jobmanager.Manager) (stop func(), err error) {
	at := os.Getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")
	if base := os.Getenv("OTEL_EXPORTER_OTLP_ENDPOINT"); at == "" && base != "" {
		at = strings.TrimSuffix(base, "/") + "/v1/traces"
	}
	if at == "" {
		return func() {}, nil
	}
	if u, err := url.Parse(at); err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_ENDPOINT is no URL of a collector: want http://HOST:4318")
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		t, sent := traces{jobs: map[dataflow.JobID]*traced{}}, clock.Wall().Monotonic()
		for clock.Sleep(ctx, clock.Wall(), traceEvery) == nil {
			if m := leading(); m != nil {
				t.look(m.Jobs())
			}
			if now := clock.Wall().Monotonic(); now-sent >= sendEvery {
				sent = now
				t.send(ctx, log, at)
			}
		}
		t.send(context.WithoutCancel(ctx), log, at)
	}()
	return func() { cancel(); <-done }, nil
}

// traces are spans of what jobs have done since they were last looked at.
type traces struct {
	jobs  map[dataflow.JobID]*traced
	spans []span
	said  bool // that the collector does not take them
}

type traced struct {
	epoch   dataflow.Epoch // newest with a span
	attempt dataflow.Attempt
}

// span and what is in it have the names of OTLP's JSON.
type span struct {
	TraceID    string      `json:"traceId"`
	SpanID     string      `json:"spanId"`
	Name       string      `json:"name"`
	Kind       int         `json:"kind"`
	Start      string      `json:"startTimeUnixNano"`
	End        string      `json:"endTimeUnixNano"`
	Attributes []attribute `json:"attributes"`
	Status     spanStatus  `json:"status"`
}

type spanStatus struct {
	Code    int    `json:"code,omitempty"` // 2: an error
	Message string `json:"message,omitempty"`
}

type attribute struct {
	Key   string         `json:"key"`
	Value attributeValue `json:"value"`
}

type attributeValue struct {
	Text   string   `json:"stringValue,omitempty"`
	Int    string   `json:"intValue,omitempty"`
	Double *float64 `json:"doubleValue,omitempty"`
}

func textOf(key, v string) attribute { return attribute{key, attributeValue{Text: v}} }
func numberOf[N dataflow.Epoch | dataflow.Attempt | int64](key string, v N) attribute {
	return attribute{key, attributeValue{Int: strconv.FormatInt(int64(v), 10)}}
}

func (t *traces) look(jobs []jobmanager.Info) {
	for _, j := range jobs {
		s := t.jobs[j.ID]
		if s == nil && j.Phase.Terminal() {
			continue
		} else if s == nil {
			s = new(traced)
			t.jobs[j.ID] = s
		}
		t.starts(s, &j)
		for _, c := range j.Checkpoints {
			if c.Epoch <= s.epoch || c.Status == "in_progress" {
				continue
			}
			s.epoch = c.Epoch
			failed, held := "", c.Held.Seconds()
			if c.Status == "aborted" {
				failed = c.Reason
			}
			t.add(&j, string(c.Kind), c.Started, c.Started.Add(c.Duration), failed, numberOf("weir.epoch", c.Epoch), numberOf("weir.bytes", c.Bytes),
				numberOf("weir.new_bytes", c.NewBytes), attribute{"weir.held_seconds", attributeValue{Double: &held}})
		}
		if j.Phase.Terminal() {
			delete(t.jobs, j.ID)
		}
	}
}

// starts makes a span of each attempt that this job manager brought to run: from when it was
// deployed to its rows.
func (t *traces) starts(s *traced, j *jobmanager.Info) {
	for _, start := range j.Starts {
		if start.Attempt <= s.attempt {
			continue
		}
		s.attempt = start.Attempt
		more := []attribute{numberOf("weir.attempt", start.Attempt)}
		if start.Restored != 0 {
			more = append(more, numberOf("weir.restored_epoch", start.Restored))
		}
		t.add(j, "start", start.Began, start.Ran, "", more...)
	}
}

func (t *traces) add(j *jobmanager.Info, name string, from, to time.Time, failed string, more ...attribute) {
	id := make([]byte, 24)
	rand.Read(id)
	s := span{TraceID: fmt.Sprintf("%x", id[:16]), SpanID: fmt.Sprintf("%x", id[16:]), Name: name, Kind: 1,
		Start: strconv.FormatInt(from.UnixNano(), 10), End: strconv.FormatInt(to.UnixNano(), 10),
		Attributes: append([]attribute{textOf("weir.pipeline", string(j.Pipeline)), textOf("weir.job", string(j.ID))}, more...)}
	if failed != "" {
		s.Status = spanStatus{2, cli.FirstLine(failed)}
	}
	t.spans = append(t.spans[max(0, len(t.spans)-keepSpans+1):], s)
}

// send keeps the spans if the collector does not take them.
func (t *traces) send(ctx context.Context, log *slog.Logger, at string) {
	if len(t.spans) == 0 {
		return
	}
	err := post(ctx, at, t.spans)
	if err == nil {
		t.spans, t.said = nil, false
	} else if !t.said {
		t.said = true
		log.Warn("the collector of OTEL_EXPORTER_OTLP_ENDPOINT does not take traces; they are kept and sent again", "err", err)
	}
}

func post(ctx context.Context, at string, spans []span) error {
	host, _ := os.Hostname()
	service := os.Getenv("OTEL_SERVICE_NAME")
	if service == "" {
		service = "weir"
	}
	type object = map[string]any
	body, err := json.Marshal(object{"resourceSpans": []object{{
		"resource":   object{"attributes": []attribute{textOf("service.name", service), textOf("host.name", host)}},
		"scopeSpans": []object{{"scope": object{"name": "weir"}, "spans": spans}},
	}}})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sendEvery)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, "POST", at, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	for _, pair := range strings.Split(os.Getenv("OTEL_EXPORTER_OTLP_HEADERS"), ",") {
		if k, v, ok := strings.Cut(pair, "="); ok {
			if plain, err := url.QueryUnescape(strings.TrimSpace(v)); err == nil {
				v = plain
			}
			req.Header.Set(strings.TrimSpace(k), v)
		}
	}
	resp, err := webclient.New().Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("it answers %s", resp.Status)
	}
	return nil
}
