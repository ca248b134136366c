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

// A credential returns a setting of a step that may refer to secrets. ctx is that of a call of the step.
type credential func(ctx context.Context) secret.Value

// declareCredential declares a setting as a parameter of the job, whose references the node resolves.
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

// addCredentials gives a requester its logins. Each request reads their secrets again.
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
