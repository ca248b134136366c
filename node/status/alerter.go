package status

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/schedule/alert"
)

const (
	incidentsKey     = "projects/incidents.json"
	incidentsVersion = 1
	// SendFor is how long an alert that a channel does not take is sent again.
	SendFor = 24 * time.Hour
)

// incidents is what outlives a leader.
type incidents struct {
	Version int                 `json:"version"`
	Open    map[string]incident `json:"open"`   // by the project's name and watched.key
	Unsent  []message           `json:"unsent"` // oldest first
}

type incident struct {
	Alert alert.Alert `json:"alert"`
	To    []string    `json:"to"` // the channels that have it, or will get it
}

type message struct {
	Channel string      `json:"channel"`
	Alert   alert.Alert `json:"alert"`
}

// AlerterOptions configures an Alerter. All fields are required.
type AlerterOptions struct {
	Objects objstore.Store
	Leads   func() error // fails if another job manager may lead by now
	// Channels returns those of the cluster and of a project with some settings.
	Channels func(settings map[string]string) (*alert.Channels, error)
	// Freshness is that of an Observer.
	Freshness func(context.Context, *api.Project, []api.Dataset) map[api.Dataset]Freshness
	Log       *slog.Logger

	PublicReason PublicReason // nil: every reason may be sent
}

// A PublicReason returns what may leave the cluster of an error of a job or a DAG, which can quote rows.
type PublicReason func(ctx context.Context, kind api.ResourceKind, name, reason string) string

// An Alerter sends one alert when an incident begins and one when it ends.
//
// An alert is stored before it is sent, and removed from the store after that. A new leader therefore loses none, and
// repeats at most the one that was being sent, with the same incident.
type Alerter struct {
	opts  AlerterOptions
	state *incidents // nil until it has been read, and after a failure
	// nextRead has, by the key of a watch, the time before which its table need not be read again.
	nextRead map[string]time.Time

	began        time.Time       // of the first pass
	seenFindings map[string]bool // the keys of those of the last pass
}

// NewAlerter returns an Alerter. It reads nothing yet.
func NewAlerter(o AlerterOptions) *Alerter { return &Alerter{opts: o} }

// Pass evaluates the rules of all projects of the cluster, and sends what is due.
func (a *Alerter) Pass(ctx context.Context, projects []*api.Project, f Facts) error {
	first := a.state == nil
	if first {
		a.nextRead = map[string]time.Time{}
		if err := a.load(ctx); err != nil {
			return err
		}
	}
	maps.DeleteFunc(a.nextRead, func(_ string, at time.Time) bool { return !at.After(f.Now) })
	changed, kept, findings := false, map[string]bool{}, map[string]bool{}
	if a.began.IsZero() {
		a.began = f.Now
	}
	for _, p := range projects {
		changed = a.alertFindings(p, f, findings) || changed
		watches := watchesOf(p)
		var datasets []api.Dataset
		for _, w := range watches {
			if w.limit > 0 && a.nextRead[p.Name+"/"+w.key()].IsZero() {
				datasets = append(datasets, w.dataset)
			}
		}
		f.Data = a.opts.Freshness(ctx, p, datasets)
		for _, w := range watches {
			key := p.Name + "/" + w.key()
			kept[key] = true
			if first && w.dataset.Kind == api.TopicDataset { // it takes two looks to see that a topic with old timestamps grows
				continue
			}
			if !a.nextRead[key].IsZero() {
				continue
			}
			v, about := w.judge(p, f)
			if _, open := a.state.Open[key]; v == bad && !open {
				about.Reason = a.publicReason(ctx, w, about.Reason)
			}
			if w.limit > 0 && w.dataset.Kind != api.TopicDataset {
				a.nextRead[key] = w.nextRead(p, f)
			}
			changed = a.state.update(key, v, about, w.to, f.Now) || changed
		}
	}
	a.seenFindings = findings
	for _, key := range slices.Sorted(maps.Keys(a.state.Open)) {
		switch ofFinding := a.state.Open[key].Alert.Kind == alert.Finding; {
		case kept[key], findings[key], ofFinding && f.Now.Sub(a.began) < findingsKnownAfter:
			continue
		case ofFinding:
			a.state.end(key, "", f.Now)
		default:
			a.state.end(key, "no alert rule is about it any more", f.Now)
		}
		changed = true
	}
	if changed {
		if err := a.save(ctx); err != nil {
			return err
		}
	}
	return a.send(ctx, projects, f.Now)
}

func (a *Alerter) publicReason(ctx context.Context, w watch, reason string) string {
	switch {
	case a.opts.PublicReason == nil:
	case w.job != "":
		return a.opts.PublicReason(ctx, api.JobResource, w.job, reason)
	case w.dag != "":
		return a.opts.PublicReason(ctx, api.DAGResource, w.dag, reason)
	}
	return reason
}

// update opens or ends an incident, and reports whether that has changed anything.
func (s *incidents) update(key string, v verdict, about alert.Alert, to []string, now time.Time) (changed bool) {
	in, open := s.Open[key]
	if v == good && open {
		s.end(key, "", now)
		return true
	}
	if v != bad {
		return false
	}
	if !open {
		about.Incident, about.At = now.UTC().Format("20060102T150405Z")+"/"+key, now
		in.Alert = about
	}
	for _, channel := range to {
		if !slices.Contains(in.To, channel) {
			told := in.Alert
			told.At = now
			in.To, s.Unsent, changed = append(in.To, channel), append(s.Unsent, message{channel, told}), true
		}
	}
	s.Open[key] = in
	return changed
}

func (s *incidents) end(key, reason string, now time.Time) {
	in := s.Open[key]
	in.Alert.Kind, in.Alert.Run, in.Alert.Reason, in.Alert.At = alert.Recovered, "", reason, now
	for _, channel := range in.To {
		s.Unsent = append(s.Unsent, message{channel, in.Alert})
	}
	delete(s.Open, key)
}

// send delivers the unsent alerts. A channel that fails keeps its alerts in order until the next pass, and does not hold
// up the other channels.
func (a *Alerter) send(ctx context.Context, projects []*api.Project, now time.Time) error {
	failing := map[[2]string]bool{}
	for i := 0; i < len(a.state.Unsent); {
		m := a.state.Unsent[i]
		channel := [2]string{m.Alert.Project, m.Channel}
		if failing[channel] {
			i++
			continue
		}
		if err := a.opts.Leads(); err != nil {
			return err
		}
		again, err := a.deliver(ctx, projects, m)
		if again && now.Sub(m.Alert.At) < SendFor {
			a.opts.Log.Warn("an alert was not delivered, and will be sent again", "incident", m.Alert.Incident, "err", err)
			failing[channel] = true
			continue
		}
		if err != nil {
			a.opts.Log.Error("an alert did not reach all that it was for", "incident", m.Alert.Incident, "err", err)
		}
		a.state.Unsent = slices.Delete(a.state.Unsent, i, i+1)
		if err := a.save(ctx); err != nil {
			return err
		}
	}
	return nil
}

// deliver sends an alert. again says that nobody has got it, and that somebody still may.
func (a *Alerter) deliver(ctx context.Context, projects []*api.Project, m message) (again bool, err error) {
	var settings map[string]string
	if i := slices.IndexFunc(projects, func(p *api.Project) bool { return p.Name == m.Alert.Project }); i >= 0 {
		settings = projects[i].Settings
	}
	channels, err := a.opts.Channels(settings)
	if err != nil {
		return true, err
	}
	err = channels.Send(ctx, m.Channel, m.Alert)
	return err != nil && !errors.Is(err, alert.ErrSome) && slices.Contains(channels.Names(), m.Channel), err
}

func (a *Alerter) load(ctx context.Context) error {
	text, err := objstore.ReadAll(ctx, a.opts.Objects, incidentsKey)
	if err != nil && !errors.Is(err, objstore.ErrNotFound) {
		return err
	}
	var s incidents
	if err == nil {
		err = json.Unmarshal(text, &s)
		if s.Version > incidentsVersion {
			return fmt.Errorf("%s has version %d, and this weir reads up to %d: use a newer weir", incidentsKey, s.Version, incidentsVersion)
		}
		if err != nil { // to repeat alerts is better than to send none
			a.opts.Log.Error("the open incidents are damaged, so their alerts are sent again", "key", incidentsKey, "err", err)
			s = incidents{}
		}
	}
	if s.Version = incidentsVersion; s.Open == nil {
		s.Open = map[string]incident{}
	}
	a.state = &s
	return nil
}

func (a *Alerter) save(ctx context.Context) error {
	text, err := json.Marshal(a.state)
	if err == nil {
		err = a.opts.Leads()
	}
	if err == nil {
		err = objstore.Backoff{}.Rewrite(ctx, func() error { return a.opts.Objects.Put(ctx, incidentsKey, bytes.NewReader(text), int64(len(text))) })
	}
	if err != nil {
		a.state = nil
	}
	return err
}
