"""Logs in with a cloud SDK that is configured only through its usual environment variables."""
import os
import sys

if sys.argv[1] == "aws":
    import botocore.session

    print(botocore.session.get_session().get_credentials().get_frozen_credentials().access_key)
else:
    from azure.identity import WorkloadIdentityCredential

    # Without these options, the SDK would ask Microsoft about the authority and distrust its CA.
    credential = WorkloadIdentityCredential(
        disable_instance_discovery=True, connection_verify=os.environ["AWS_CA_BUNDLE"]
    )
    print(credential.get_token("https://storage.invalid/.default").token)
