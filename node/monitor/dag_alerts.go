package monitor

import (
	"context"
	"errors"
	"net/url"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/alert"
	"github.com/weirstream/weir/schedule/book"
)

// tellFor is how long an alert that nobody took is sent again: others wait behind it.
const (
	tellFor   = 10 * time.Minute
	tellAgain = 20 * time.Second
)

// AlertOfDAG sends an alert to the channels of a DAG. It fails only if no channel received it.
func (m *Monitor) AlertOfDAG(ctx context.Context, n book.News, a schedule.Alerts) error {
	at, to := time.UnixMicro(n.At), a.Failure
	if n.What == book.RunLate {
		to = a.Late
	}
	m.opts.Log.Warn("a DAG needs somebody", "what", n.What, "dag", n.DAG, "run", n.Run, "reason", n.Reason, "who", to)
	heard := false
	if n.What == book.RunFailed {
		n.Reason = m.opts.PublicReason(ctx, api.DAGResource, n.DAG, n.Reason)
	}
	channels, err := m.opts.Settings.ChannelsOfDAG(ctx, n.DAG)
	errs := []error{err}
	if err != nil {
		to = nil
	}
	for _, channel := range to {
		err := channels.Send(ctx, channel, alert.Alert{Incident: n.DAG + "/" + n.Incident, Kind: alert.Kind(n.What), DAG: n.DAG, Run: n.Run, Reason: n.Reason,
			Link: "/#dags/" + url.PathEscape(n.DAG) + "/" + url.PathEscape(n.Run), At: at})
		heard = heard || err == nil || errors.Is(err, alert.ErrSome)
		errs = append(errs, err)
	}
	if err = errors.Join(errs...); err == nil {
		return nil
	}
	if !heard && clock.Wall().Now().Sub(at) < tellFor {
		return errors.Join(err, clock.Sleep(ctx, clock.Wall(), tellAgain))
	}
	m.opts.Log.Error("an alert did not reach all that it was for", "dag", n.DAG, "run", n.Run, "err", err)
	return nil
}
