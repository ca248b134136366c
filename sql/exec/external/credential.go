package external

import (
	"context"
	"net/http"
	"strings"
	"sync"

	"github.com/weirstream/weir/connectors/webrequest"
	"github.com/weirstream/weir/internal/jobsettings"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/stream"
)

// This file gives steps access to passwords and tokens that are written as references, such as "secret:name" or
// "env:NAME". The plan and the job's graph hold only the reference. It becomes a parameter of the job, which is
// resolved where the job runs. A step looks the value up on each call, so it follows a rotated secret.

// A credential returns the current value of a setting that may refer to secrets. ctx is the context of a step's call.
type credential func(ctx context.Context) secret.Value

// declareCredential declares a setting of a step as a parameter of the job, so that its references get resolved.
func (b *Builder) declareCredential(step, text string) credential {
	if text == "" {
		return plainCredential("")
	}
	name := step + " " + text
	resolved := stream.Param(b.Graph, name, text)
	return func(ctx context.Context) secret.Value {
		return secret.Lookup(jobsettings.FromContext(ctx), secret.ParameterName(name), resolved)
	}
}

// addCredentials gives a requester its headers, bearer token, password and OAuth 2.0 tokens. Each request reads their
// secrets again.
func (b *Builder) addCredentials(q *requester, step, bearer string) {
	declare := func(text string) credential {
		if !strings.Contains(text, "secret:") && !strings.Contains(text, "env:") {
			return plainCredential(text)
		}
		return b.declareCredential(step, text)
	}
	headers := map[string]credential{}
	for name, text := range q.Headers {
		headers[name] = declare(text)
	}
	token, clientSecret := declare(bearer), declare(q.ClientSecret)
	q.password = declare(q.Password)
	q.authorize = func(req *http.Request) {
		for name, value := range headers {
			req.Header.Set(name, value(req.Context()).Reveal())
		}
		if bearer != "" {
			req.Header.Set("Authorization", "Bearer "+token(req.Context()).Reveal())
		}
	}
	// All requests share one token cache. It is created on first use, because the secret needs the context of a call.
	var once sync.Once
	var tokens *webrequest.Tokens
	q.tokens = func(ctx context.Context) *webrequest.Tokens {
		once.Do(func() {
			tokens = webrequest.NewTokens(q.TokenURL, secret.Plain(q.ClientID), clientSecret(ctx), q.Scopes)
		})
		return tokens
	}
}

func plainCredential(text string) credential {
	return func(context.Context) secret.Value { return secret.Plain(text) }
}
