// Package alert tells people of runs, jobs and datasets that failed, are late or have recovered: by webhook, mail,
// Slack and PagerDuty.
//
// What users wrote stays text on its way: it adds no headers to a mail and calls nobody in Slack. Errors
// name a channel and never its address, which is often a secret.
//
// Concurrency: Channels are immutable and may be used from any goroutine. Durability: none. Who sends
// repeats what failed; an alert that arrives twice is one incident for PagerDuty and one thread of mails.
package alert

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A Kind says what happened.
type Kind string

// The kinds.
const (
	Failed    Kind = "failed"
	Late      Kind = "late"
	Finding   Kind = "finding"   // the data of a dataset seems wrong
	Recovered Kind = "recovered" // it ends the incident
)

// An Alert is one message about an incident.
type Alert struct {
	Incident string    `json:"incident"` // the same in all alerts of one trouble
	Kind     Kind      `json:"kind"`
	Project  string    `json:"project,omitempty"` // whose alert rule it comes from
	Job      string    `json:"job,omitempty"`
	Dataset  string    `json:"dataset,omitempty"`
	DAG      string    `json:"dag,omitempty"`
	Run      string    `json:"run,omitempty"`
	Task     string    `json:"task,omitempty"`
	Reason   string    `json:"reason,omitempty"`
	Link     string    `json:"link,omitempty"` // to the run's page; one that begins with / is below alerts.page
	At       time.Time `json:"at"`
}

// title says it all in one line.
func (a Alert) title() string {
	text, late := "DAG "+a.DAG, " is late"
	switch {
	case a.Job != "":
		text = "Job " + a.Job + " of project " + a.Project
	case a.Dataset != "" && a.Task != "":
		text = "The data check of " + a.Dataset + " in " + text
	case a.Dataset != "":
		text, late = "Dataset "+a.Dataset+" of project "+a.Project, " is stale"
	}
	switch a.Kind {
	case Late:
		text += late
	case Finding:
		text += " has a finding"
	case Recovered:
		text += " has recovered"
	default:
		text += " failed"
	}
	if a.Task != "" {
		text += " in task " + a.Task
	}
	return strings.Join(strings.Fields(text), " ")
}

// text has a line for each thing to know.
func (a Alert) text() string {
	lines := []string{a.title()}
	if a.Run != "" {
		lines = append(lines, "Run: "+a.Run)
	}
	for _, line := range []string{a.Reason, a.Link} {
		if line != "" {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

// Channels are the ways to reach people, by name.
type Channels struct {
	page string
	ways map[string][]way
}

// ErrSome is in the errors of alerts that reached some of a channel: another Send would tell those
// again.
var ErrSome = errors.New("others of the channel have it")

// A way sends alerts to one address.
type way struct {
	kind string
	send func(context.Context, Alert) error
}

// makers make a way of a setting's value.
var makers = map[string]func(string) (func(context.Context, Alert) error, error){
	"webhook": newWebhook, "slack": newSlack, "pagerduty": newPagerDuty, "mail": newMail,
}

// New reads the settings alerts.CHANNEL.KIND, with secrets in place of their names. All other settings
// are somebody else's. The error has each that is wrong.
//
//	alerts.page           where people reach the cluster's page, for links
//	alerts.ops.webhook    a URL: it gets the Alert as JSON
//	alerts.ops.slack      the URL of an incoming webhook
//	alerts.ops.pagerduty  an integration key of the Events API v2; https://KEY@events.eu.pagerduty.com for another region
//	alerts.ops.mail       smtp://USER:PASSWORD@HOST:587?from=weir@example.com&to=a@example.com,b@example.com; smtps:// with TLS from the start
func New(settings map[string]string) (*Channels, error) {
	c := &Channels{ways: map[string][]way{}}
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		rest, ok := strings.CutPrefix(key, "alerts.")
		if !ok {
			continue
		}
		if rest == "page" {
			if _, err := parseURL(settings[key]); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", key, err))
			}
			c.page = strings.TrimSuffix(settings[key], "/")
			continue
		}
		i := strings.LastIndexByte(rest, '.')
		if i < 1 || makers[rest[i+1:]] == nil {
			errs = append(errs, fmt.Errorf("%s: want alerts.CHANNEL.KIND with one of the kinds %s", key, strings.Join(slices.Sorted(maps.Keys(makers)), ", ")))
			continue
		}
		name, kind := rest[:i], rest[i+1:]
		send, err := makers[kind](settings[key])
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", key, err))
			continue
		}
		c.ways[name] = append(c.ways[name], way{kind, send})
	}
	return c, errors.Join(errs...)
}

// Names returns the channels that there are, in order.
func (c *Channels) Names() []string { return slices.Sorted(maps.Keys(c.ways)) }

// patience bounds one message.
const patience = 30 * time.Second

// Send tells an alert to all that a channel reaches. The error says whom it did not reach, and why.
func (c *Channels) Send(ctx context.Context, channel string, a Alert) error {
	ways := c.ways[channel]
	if len(ways) == 0 {
		return fmt.Errorf("there is no channel %s: set alerts.%s.mail, or another kind, for the cluster", channel, channel)
	}
	switch {
	case strings.HasPrefix(a.Link, "/") && c.page != "":
		a.Link = c.page + a.Link
	case strings.HasPrefix(a.Link, "/"):
		a.Link = ""
	}
	var errs []error
	for _, w := range ways {
		ctx, cancel := context.WithTimeout(ctx, patience)
		if err := w.send(ctx, a); err != nil {
			errs = append(errs, fmt.Errorf("%s of channel %s did not take the alert: %w", w.kind, channel, err))
		}
		cancel()
	}
	if len(errs) > 0 && len(errs) < len(ways) {
		errs = append(errs, ErrSome)
	}
	return errors.Join(errs...)
}

// cut shortens a text to so many characters.
func cut(text string, most int) string {
	if runes := []rune(text); len(runes) > most {
		return string(runes[:most-1]) + "…"
	}
	return text
}
