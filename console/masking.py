"""The former home of the masking rule."""

from ..client.recipes.configuration.redaction import looks_secret as looks_secret
