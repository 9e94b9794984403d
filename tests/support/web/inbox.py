"""The handler of a real SMTP server, aiosmtpd."""

from email import message_from_bytes, policy


class Inbox:
    def __init__(self):
        self.messages = []
        self.recipients = []
        self.replies = []
        self.refusals = {}

    async def handle_RCPT(self, server, session, envelope, address, options):  # noqa: N802
        envelope.rcpt_tos += [] if address in self.refusals else [address]
        return self.refusals.get(address, "250 OK")

    async def handle_DATA(self, server, session, envelope):  # noqa: N802
        if self.replies:
            return self.replies.pop(0)
        self.greeting = session.host_name
        self.messages.append(message_from_bytes(envelope.content, policy=policy.default))
        self.recipients.append(tuple(envelope.rcpt_tos))
        return "250 OK"
