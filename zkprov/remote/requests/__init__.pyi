"""The types of the requests that hosts get. mypy checks them where a host reads a request.

They are stubs, which Python cannot import, so no host gets them. Import them only under `TYPE_CHECKING`.
"""
