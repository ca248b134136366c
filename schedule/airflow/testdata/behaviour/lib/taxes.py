from . import rates

TAX = rates.STANDARD
