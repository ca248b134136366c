package alert

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// client follows no redirect: an alert goes where the setting says, or not at all.
var client = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}

func parseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
		return nil, errors.New("want a URL that begins with https://")
	}
	return u, nil
}

// post sends JSON. Its errors do not have the URL.
func post(ctx context.Context, to string, body any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, to, bytes.NewReader(text))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := client.Do(req)
	if err != nil {
		var named *url.Error
		if errors.As(err, &named) {
			err = named.Err
		}
		return err
	}
	defer resp.Body.Close()
	said, err := io.ReadAll(io.LimitReader(resp.Body, 1000))
	if resp.StatusCode >= 300 {
		return fmt.Errorf("it answered %s: %s", resp.Status, bytes.TrimSpace(said))
	}
	return err
}

func newWebhook(to string) (func(context.Context, Alert) error, error) {
	_, err := parseURL(to)
	return func(ctx context.Context, a Alert) error { return post(ctx, to, a) }, err
}

// slackText escapes what Slack reads as links, channels and people.
var slackText = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

func newSlack(to string) (func(context.Context, Alert) error, error) {
	_, err := parseURL(to)
	return func(ctx context.Context, a Alert) error {
		// Without mrkdwn stars and underscores of a task's name stay what they are.
		return post(ctx, to, map[string]any{"text": slackText.Replace(cut(a.text(), 3000)), "mrkdwn": false, "unfurl_links": false})
	}, err
}

// pagerDuty is an event of the Events API v2.
type pagerDuty struct {
	RoutingKey string         `json:"routing_key"`
	Action     string         `json:"event_action"`
	DedupKey   string         `json:"dedup_key"`
	Payload    *pagerDutyWhat `json:"payload,omitempty"`
	Client     string         `json:"client,omitempty"`
	ClientURL  string         `json:"client_url,omitempty"`
}

type pagerDutyWhat struct {
	Summary   string `json:"summary"`
	Source    string `json:"source"`
	Severity  string `json:"severity"`
	Timestamp string `json:"timestamp"`
	Component string `json:"component,omitempty"`
	Details   Alert  `json:"custom_details"`
}

func newPagerDuty(key string) (func(context.Context, Alert) error, error) {
	to := "https://events.pagerduty.com"
	if strings.Contains(key, "://") {
		u, err := parseURL(key)
		if err != nil || u.User.Username() == "" {
			return nil, errors.New("want an integration key, or https://KEY@HOST")
		}
		key, u.User = u.User.Username(), nil
		to = strings.TrimSuffix(u.String(), "/")
	}
	if key == "" || strings.ContainsAny(key, " \t/") {
		return nil, errors.New("want an integration key of the Events API v2")
	}
	return func(ctx context.Context, a Alert) error {
		event := pagerDuty{RoutingKey: key, Action: "resolve", DedupKey: cut(a.Incident, 255)}
		if a.Kind != Recovered {
			event.Action, event.Client, event.ClientURL = "trigger", "Weir", a.Link
			severity := "error"
			if a.Kind == Late {
				severity = "warning"
			}
			summary := a.title()
			if a.Reason != "" {
				summary += ": " + a.Reason
			}
			event.Payload = &pagerDutyWhat{Summary: cut(summary, 1024), Source: cmp.Or(a.DAG, a.Project, "weir"), Severity: severity, Timestamp: a.At.Format(time.RFC3339), Component: a.Task, Details: a}
		}
		return post(ctx, to+"/v2/enqueue", event)
	}, nil
}
