// A workload that uses go-spiffe, for go-spiffe.test.ts. It keeps its Workload API streams open,
// reads one command from each line of standard input, and prints one JSON object for each.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"strings"

	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"github.com/spiffe/go-spiffe/v2/spiffetls/tlsconfig"
	"github.com/spiffe/go-spiffe/v2/svid/jwtsvid"
	"github.com/spiffe/go-spiffe/v2/svid/x509svid"
	"github.com/spiffe/go-spiffe/v2/workloadapi"
)

type workload struct {
	ctx  context.Context
	x509 *workloadapi.X509Source
	jwt  *workloadapi.JWTSource
}

func main() {
	ctx := context.Background()
	x509Source, err := workloadapi.NewX509Source(ctx)
	if err != nil {
		log.Fatal(err)
	}
	jwtSource, err := workloadapi.NewJWTSource(ctx)
	if err != nil {
		log.Fatal(err)
	}
	w := workload{ctx, x509Source, jwtSource}
	output := json.NewEncoder(os.Stdout)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		value, err := w.run(strings.Fields(input.Text()))
		answer := map[string]any{"value": value}
		if err != nil {
			answer = map[string]any{"error": err.Error()}
		}
		if err := output.Encode(answer); err != nil {
			log.Fatal(err)
		}
	}
}

func (w workload) run(words []string) (any, error) {
	switch args := words[1:]; words[0] {
	case "identity":
		return w.identity()
	case "listen":
		return w.listen(spiffeid.RequireFromString(args[0]))
	case "dial":
		return w.dial(args[0], spiffeid.RequireFromString(args[1]))
	case "token":
		params := jwtsvid.Params{Audience: args[0]}
		if len(args) > 1 {
			params.Subject = spiffeid.RequireFromString(args[1])
		}
		svid, err := w.jwt.FetchJWTSVID(w.ctx, params)
		if err != nil {
			return nil, err
		}
		return svid.Marshal(), nil
	case "validate-with-bundle":
		return claims(jwtsvid.ParseAndValidate(args[1], w.jwt, args[:1]))
	case "validate-with-api":
		return claims(workloadapi.ValidateJWTSVID(w.ctx, args[1], args[0]))
	}
	return nil, fmt.Errorf("unknown command %q", words[0])
}

// identity verifies the workload's own certificate, and describes its bundles.
func (w workload) identity() (any, error) {
	svid, err := w.x509.GetX509SVID()
	if err != nil {
		return nil, err
	}
	id, _, err := x509svid.Verify(svid.Certificates, w.x509)
	if err != nil {
		return nil, err
	}
	roots, err := w.x509.GetX509BundleForTrustDomain(id.TrustDomain())
	if err != nil {
		return nil, err
	}
	keys, err := w.jwt.GetJWTBundleForTrustDomain(id.TrustDomain())
	if err != nil {
		return nil, err
	}
	return map[string]any{
		"id":        id.String(),
		"serial":    svid.Certificates[0].SerialNumber.String(),
		"roots":     len(roots.X509Authorities()),
		"tokenKeys": len(keys.JWTAuthorities()),
	}, nil
}

// listen greets one peer over mTLS, and returns its loopback address.
func (w workload) listen(peer spiffeid.ID) (any, error) {
	config := tlsconfig.MTLSServerConfig(w.x509, w.x509, tlsconfig.AuthorizeID(peer))
	listener, err := tls.Listen("tcp", "127.0.0.1:0", config)
	if err != nil {
		return nil, err
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			fmt.Fprint(conn, "hello")
			conn.Close()
		}
	}()
	return listener.Addr().String(), nil
}

func (w workload) dial(address string, peer spiffeid.ID) (any, error) {
	config := tlsconfig.MTLSClientConfig(w.x509, w.x509, tlsconfig.AuthorizeID(peer))
	conn, err := tls.Dial("tcp", address, config)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	greeting, err := io.ReadAll(conn)
	return string(greeting), err
}

func claims(svid *jwtsvid.SVID, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return svid.Claims, nil
}
