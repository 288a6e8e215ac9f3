"""Reads a JSON list of webhooks, each with a secret, and prints whether standardwebhooks accepts each."""

import base64
import json
import sys

from standardwebhooks import Webhook, WebhookVerificationError


def is_accepted(webhook):
    try:
        Webhook(webhook["secret"]).verify(base64.b64decode(webhook["body"]), webhook["headers"])
        return True
    except WebhookVerificationError:
        return False


print(json.dumps([is_accepted(webhook) for webhook in json.load(sys.stdin)]))
