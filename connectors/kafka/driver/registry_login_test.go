package driver

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The registry asks for a client certificate and a token, and has another authority than the brokers.
func TestRegistryLogin(t *testing.T) {
	server, ca := certificate(t, net.ParseIP("127.0.0.1"))
	own, ownFile := certificate(t)
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	keyFile := filepath.Join(t.TempDir(), "key.pem")
	if err == nil {
		err = os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !bytes.Equal(r.TLS.PeerCertificates[0].Raw, own.Certificate[0]) ||
			r.Header.Get("Authorization") != "Bearer READ" || r.Header.Get("Target-Sr-Cluster") != "lsrc-1" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		fmt.Fprint(w, "[]")
	}))
	s.TLS = &tls.Config{Certificates: []tls.Certificate{server}, ClientAuth: tls.RequireAnyClientCert}
	s.StartTLS()
	defer s.Close()
	issuer := tokenIssuer(t, strings.ToUpper)
	const token = "bearer.auth.token=READ\n"
	for login, works := range map[string]bool{
		token:                     true,
		"bearer.auth.token=other": false,
		token + "schema.registry.ssl.ca.location=":          false,
		token + "schema.registry.ssl.certificate.location=": false,
		"bearer.auth.client.id=weir\nbearer.auth.client.secret=walnut\nbearer.auth.scope=read\n" +
			"bearer.auth.issuer.endpoint.url=" + issuer: true,
		bearerSource + "=" + inheritBearer + "\n" + tokenEndpoint + "=" + issuer + "\n" +
			jaasConfig + "=OAuthBearerLoginModule required clientId=weir clientSecret=walnut scope=read;": true,
	} {
		cl, err := connectRegistry(propsOf(t, pastedSettings(fmt.Sprintf(`schema.registry.url=%s
schema.registry.ssl.ca.location=%s
schema.registry.ssl.key.location=%s
schema.registry.ssl.certificate.location=%s
ssl.ca.location=%[4]s
bearer.auth.logical.cluster=lsrc-1
%s`, s.URL, ca, keyFile, ownFile, login))))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := cl.Subjects(t.Context()); (err == nil) != works {
			t.Errorf("%s: %v", login, err)
		}
	}
}
