"""The audit trail: who changed which contract, Source, policy, token, silence or setting."""
