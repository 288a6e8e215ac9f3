// Reads a JSON list of webhooks, each with a secret, and prints whether standard-webhooks accepts each.
package main

import (
	"encoding/json"
	"log"
	"net/http"
	"os"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
)

func main() {
	var webhooks []struct {
		Secret  string
		Headers map[string]string
		Body    []byte
	}
	check(json.NewDecoder(os.Stdin).Decode(&webhooks))
	accepted := []bool{}
	for _, webhook := range webhooks {
		verifier, err := standardwebhooks.NewWebhook(webhook.Secret)
		check(err)
		headers := http.Header{}
		for name, value := range webhook.Headers {
			headers.Set(name, value)
		}
		accepted = append(accepted, verifier.Verify(webhook.Body, headers) == nil)
	}
	check(json.NewEncoder(os.Stdout).Encode(accepted))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
