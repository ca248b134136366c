package driver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/theory/jsonpath"

	"github.com/weirstream/weir/connectors/internal/cron"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

const (
	who    = "http source"
	family = "http"
)

// Source is the spi.SourceDriver of kind "http". The zero value is ready to use.
type Source struct {
	Clock clock.Clock // of intervals and pauses; nil: the wall clock
}

// named takes the options that have a name of the user's in them.
func named(name, value string) (bool, error) {
	for _, kind := range []string{"header.", "parameter."} {
		if of, ok := strings.CutPrefix(name, kind); ok {
			if of == "" || strings.ContainsAny(of+value, "\r\n") {
				return true, fmt.Errorf("option %q: a name is missing, or there is a line break", name)
			}
			return true, nil
		}
	}
	return false, nil
}

// config is what the options say.
type config struct {
	option.Set
	url         string
	every       time.Duration
	schedule    *cron.Schedule // nil: none
	items, next *jsonpath.Path // nil: none
	more, total *jsonpath.Path // nil: none
	incremental *incremental   // nil: none
	bad         spi.BadRecords
}

func read(c dataflow.Connector) (f *config, err error) {
	o, err := option.Read(who, sourceOptions, c.Options, named)
	if err != nil {
		return nil, err
	}
	f = &config{Set: o, url: o.Text("url"), every: o.Span("every"), bad: spi.BadRecords(o.Text("bad_records"))}
	if u, err := url.Parse(f.url); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("%s: option \"url\" is %q: want an address such as https://prices.example.com/items", who, f.url)
	}
	if f.every > 0 && f.every < time.Second {
		return nil, fmt.Errorf("%s: option \"every\" is %v: want at least 1s", who, f.every)
	}
	f.schedule, err = cron.Read(c.Options, "every")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	for _, p := range []struct {
		name string
		to   **jsonpath.Path
	}{{"items", &f.items}, {"next", &f.next}, {"more", &f.more}, {"total", &f.total}} {
		text := o.Text(p.name)
		if text == "" {
			continue
		}
		if *p.to, err = jsonpath.Parse(text); err != nil {
			return nil, fmt.Errorf("%s: option %q is %q: want a path such as $.%s: %w", who, p.name, text, p.name, err)
		}
	}
	f.incremental, err = readIncremental(f)
	if err := cmp.Or(err, f.checkFormat(), f.checkPages()); err != nil {
		return nil, fmt.Errorf("%s: %w", who, err)
	}
	return f, f.agree(c.Format)
}

// checkPages checks the options that end the pages, and the parameters that lie in the body.
func (f *config) checkPages() error {
	switch {
	case f.more != nil && !f.paged():
		return errors.New("pages.more says whether a page follows, but not how to get it: set next, number or offset")
	case f.total != nil && (!f.byOffset() || f.more != nil):
		return errors.New("pages.total belongs to pages.offset, in place of pages.more")
	}
	_, err := fillBody(f.Text("body"), map[parameter]any{f.counter(): 0, f.tokenParameter(): 0, parameter(f.Text("cursor_parameter")): 0})
	return err
}

// firstPage returns the number of the first page.
func (f *config) firstPage() int64 {
	if f.Has("first_page") || f.byOffset() {
		return f.Whole("first_page")
	}
	return 1
}

// agree refuses options that make no sense together.
func (f *config) agree(format string) error {
	has := func(name string) bool { return f.Text(name) != "" }
	pages := 0
	for _, name := range []string{"next_link", "next", "page_parameter", "offset_parameter"} {
		if has(name) && f.Text(name) != "false" {
			pages++
		}
	}
	switch {
	case pages > 1:
		return fmt.Errorf("%s: there are several ways to the next page: keep one of the header Link, a path in the response, a page number and an offset", who)
	case f.numbered() && !f.hasList():
		return fmt.Errorf("%s: pages are counted until one has no items: set items, such as $.items[*]", who)
	case f.Switch("items_optional") && !f.hasList():
		return fmt.Errorf("%s: option \"items_optional\" needs items, such as $.items[*]", who)
	case has("next_parameter") && f.next == nil:
		return fmt.Errorf("%s: the parameter of a cursor sends what next finds: set next, such as $.cursor", who)
	case format != "json" && format != "raw" && f.items != nil: // raw: the text of each part
		return fmt.Errorf("%s: option \"items\" takes parts of JSON, and the format is %s", who, format)
	}
	return checkLogin(who, f.Set)
}

func checkLogin(who string, o option.Set) error {
	if o.Has("bearer") && o.Has("user") || o.Has("token_url") && (o.Has("bearer") || o.Has("user")) {
		return fmt.Errorf("%s: there are several ways to log in: keep one of a bearer token, a user and OAuth 2.0", who)
	}
	return nil
}

// Check refuses unknown options and wrong types.
func (s Source) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := read(c)
	return err
}

// Bound implements spi.Bounder.
func (s Source) Bound(c dataflow.Connector) (map[string]string, error) {
	if c.Options["cron"] != "" {
		return nil, fmt.Errorf("%s: it has a cron schedule, so a bounded run would never stop: remove cron to read the address once", who)
	}
	if c.Options["every"] != "" {
		return nil, fmt.Errorf("%s: it is read every %s, so that a bounded run would never stop: remove every from the source (in Go, http.Every) to read the address once", who, c.Options["every"])
	}
	return nil, nil
}

// Open starts to read, if the subtask owns the only split.
func (s Source) Open(_ context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	cfg, err := read(env.Connector)
	if err != nil {
		return nil, err
	}
	cfg.Set = cfg.In(env)
	r := &reader{env: env, config: cfg, clock: cmp.Or(s.Clock, clock.Wall())}
	r.changed = sync.NewCond(&r.mu)
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if r.shape, err = taken.ShapeOf(env, "http"); err != nil {
		return nil, err
	}
	if !spi.OwnsSplit(family, 0, env.Index, env.Parallelism) {
		return r, nil
	}
	r.ids = []string{family}
	for _, st := range restored {
		if err := json.Unmarshal(st.Position, &r.at); err != nil {
			return nil, fmt.Errorf("%s: restored state of split %q is damaged: %q", who, st.Split, st.Position)
		}
	}
	if cfg.schedule != nil && r.at.Tick == 0 && r.at.Since == 0 {
		r.at.Since = r.clock.Now().UnixMicro()
	}
	r.at.Page = r.restore(r.at.Page)
	if rest := r.at.Rest; rest != nil {
		r.queue, r.at.Rest = []*answer{{tick: rest.Tick, url: rest.URL, first: rest.First, items: rest.Items, after: r.at}}, nil
		r.queue[0].after.Rest = nil
		r.env.Wake()
	}
	p, err := newPoller(r)
	if err != nil {
		return nil, err
	}
	from := r.at // Poll goes on with r.at
	r.wg.Go(func() { r.fail(p.run(from)) })
	return r, nil
}

// A position is where reading goes on. What of the last answer was not handed out lies in
// it.
type position struct {
	Tick     int64  `json:"tick"`               // the last that was begun, microseconds; 0: none yet
	Since    int64  `json:"since,omitempty"`    // with cron and before the first Tick: when the source first started
	Page     string `json:"page,omitempty"`     // address of the next page for it; "": it has no more
	Later    bool   `json:"later,omitempty"`    // Page is not the first
	Number   int64  `json:"number,omitempty"`   // of Page, where pages are counted
	Tag      string `json:"etag,omitempty"`     // of the first page when it was read last
	Modified string `json:"modified,omitempty"` // the same
	Previous string `json:"previous,omitempty"` // digest of the items of the page before, where pages are counted
	More     bool   `json:"more,omitempty"`     // the page before announced Page, where pages are counted
	Rest     *rest  `json:"rest,omitempty"`

	NoItemsYet bool `json:"no_items_yet,omitempty"` // no response has had any, so their path may be wrong

	Token  json.RawMessage `json:"token,omitempty"` // the page cursor that goes into the body of the request for Page
	Cursor cursorState     `json:"cursor,omitzero"`

	// With only_changed and several pages:
	Digests []string `json:"digests,omitempty"` // of the items of each page when it was last read; never changed in place
	Index   int      `json:"index,omitempty"`   // of Page in Digests
}

type rest struct {
	Tick  int64    `json:"tick"`
	URL   string   `json:"url"`
	First int64    `json:"first"` // number of the first item in its page
	Items [][]byte `json:"items"`
}

// An answer is a page that was read.
type answer struct {
	tick  int64
	url   string
	first int64 // number of items[0] in the page
	items [][]byte
	fault error    // of the page as a whole, whose text is items[0]
	none  bool     // the server gave none: items[0] is the address
	after position // when all items were handed out
}

// A reader is the spi.Reader of one subtask.
type reader struct {
	*config
	env    spi.Env
	shape  taken.Shape
	clock  clock.Clock
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	ids    []string // one, or none
	arena  spi.Arena

	// mu guards the rest.
	mu      sync.Mutex
	changed *sync.Cond // room was made, or the reader closes
	queue   []*answer
	at      position // behind what was handed out of the answers before the queue
	asking  bool     // a page is due and was not refused yet
	refused bool     // it was
	failure error
}

// put queues an answer when there is room for it.
func (r *reader) put(a *answer) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.queue) > 1 && r.ctx.Err() == nil {
		r.changed.Wait()
	}
	r.queue = append(r.queue, a)
	r.asking, r.refused = false, false
	r.env.Wake()
	return r.ctx.Err() == nil
}

func (r *reader) fail(err error) {
	if err == nil || r.ctx.Err() != nil {
		return
	}
	r.mu.Lock()
	r.failure = fmt.Errorf("%s: %w", who, err)
	r.mu.Unlock()
	r.env.Wake()
}

func (r *reader) ask(now bool) {
	r.mu.Lock()
	r.asking, r.refused = now, !now
	r.mu.Unlock()
}

// Splits returns the split, if this subtask owns it.
func (r *reader) Splits() (ids []string, version int) { return r.ids, 1 }

// Poll decodes items of the oldest answer.
func (r *reader) Poll(b spi.Batch, most int, bad *[]spi.Rejected) (split, n int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 {
		return 0, 0, r.failure
	}
	a := r.queue[0]
	taken := min(most, len(a.items))
	if n, err = r.decode(b, a, a.items[:taken], bad); err != nil {
		return 0, n, err
	}
	a.items, a.first = a.items[taken:], a.first+int64(taken)
	if len(a.items) == 0 {
		r.at = a.after
		r.queue[0] = nil
		r.queue = r.queue[1:]
		r.changed.Broadcast()
	}
	if n == 0 && (len(r.queue) > 0 || r.over()) {
		r.env.Wake()
	}
	return 0, n, nil
}

// Place implements spi.Placer.
func (r *reader) Place(int) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 || r.queue[0].first == 0 {
		return "the answer of " + stamp(r.at.Tick)
	}
	return fmt.Sprintf("%s of %s, item %d", r.queue[0].url, stamp(r.queue[0].tick), r.queue[0].first)
}

// over tells whether nothing more will come. Called with mu held.
func (r *reader) over() bool {
	return len(r.ids) == 0 || r.every == 0 && r.schedule == nil && len(r.queue) == 0 && r.at.Tick != 0 && r.at.Page == ""
}

// Supply implements spi.Supplier.
func (r *reader) Supply(to []spi.Supply) []spi.Supply {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case len(r.ids) == 0:
		return to
	case r.over():
		return append(to, spi.Over)
	case len(r.queue) > 0 || r.asking:
		return append(to, spi.Waiting)
	}
	return append(to, spi.Dry)
}

// Ended reports whether the address was read for the only time.
func (r *reader) Ended() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.over()
}

// Snapshot returns the position behind the last item handed out.
func (r *reader) Snapshot() []dataflow.SplitState {
	if len(r.ids) == 0 {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.at
	if len(r.queue) > 0 && r.queue[0].first > 0 {
		a := r.queue[0]
		at = a.after
		at.Rest = &rest{a.tick, a.url, a.first, a.items}
	}
	at.Page = r.conceal(at.Page)
	text, err := json.Marshal(at)
	if err != nil {
		panic("http source: " + err.Error()) // texts and numbers alone
	}
	return []dataflow.SplitState{{Split: family, Position: text}}
}

// Completed does nothing: nobody outside follows the positions.
func (r *reader) Completed(dataflow.Epoch, []dataflow.SplitState) {}

// NeedsCheckpoint implements spi.Idler. The position has the time of the last poll, so each poll causes one.
func (*reader) NeedsCheckpoint() bool { return false }

// Lag returns the items that were read and not handed out; nobody knows what a server has
// that does not answer.
func (r *reader) Lag() (n int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.refused {
		return -1
	}
	for _, a := range r.queue {
		n += int64(len(a.items))
	}
	return n
}

// Close stops reading.
func (r *reader) Close() error {
	r.cancel()
	r.mu.Lock()
	r.changed.Broadcast()
	r.mu.Unlock()
	r.wg.Wait()
	return nil
}

var errClosed = errors.New("http source: closed")

func stamp(tick int64) string { return time.UnixMicro(tick).UTC().Format(time.RFC3339) }
